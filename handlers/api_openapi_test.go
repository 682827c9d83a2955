package handlers

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/go-json-experiment/json"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// described is openapi.json, read once.
var described = sync.OnceValues(func() (*openapi3.T, error) {
	return openapi3.NewLoader().LoadFromData(description())
})

// validator knows the schemas of openapi.json. Each is compiled once; openapi3 compiles one anew for every value.
var validator = sync.OnceValues(func() (*jsonschema.Compiler, error) {
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(description()))
	if err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.RegisterFormat(&jsonschema.Format{Name: "byte", Validate: func(v any) error {
		text, _ := v.(string)
		_, err := base64.StdEncoding.DecodeString(text)
		return err
	}})
	c.AssertFormat()
	return c, c.AddResource(descriptionURL, doc)
})

const descriptionURL = "https://stoker.example/openapi.json"

var compiling sync.Mutex

// fits holds JSON against the schema at a JSON pointer of openapi.json.
func fits(pointer string, text []byte) error {
	c, err := validator()
	if err != nil {
		return err
	}
	compiling.Lock()
	schema, err := c.Compile(descriptionURL + "#" + url.PathEscape(pointer))
	compiling.Unlock()
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

// pointerTo is a JSON pointer (RFC 6901).
func pointerTo(names ...string) (pointer string) {
	for _, name := range names {
		pointer += "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(name)
	}
	return pointer
}

// securityOf says how the description names who may call.
var securityOf = map[who][]string{
	anyone: nil, user: {"user"}, adminRead: {"admin read"}, adminOperate: {"admin operate"}, admin: {"admin admin"}, scraper: {"admin read"},
	worker: {"workerToken", "callbackSecret", "gpuCallbackSecret"},
}

func TestOpenAPI_IsValid(t *testing.T) {
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context(), openapi3.DisableExamplesValidation()); err != nil { // below, and sooner
		t.Fatal(err)
	}
	if !strings.HasPrefix(doc.OpenAPI, "3.1.") {
		t.Fatalf("the description is of OpenAPI %s", doc.OpenAPI)
	}
	var all any
	if err := json.Unmarshal(description(), &all); err != nil {
		t.Fatal(err)
	}
	if n := examplesFit(t, "", all); n < 150 {
		t.Errorf("only %d examples were looked at", n)
	}
}

// TestOpenAPI_SuitsGenerators: openapi-generator's Go client does not compile if two enums have a constant of the same name, or a union has no name.
func TestOpenAPI_SuitsGenerators(t *testing.T) {
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	owners, unions := map[string]string{}, 0
	for name, s := range doc.Components.Schemas {
		constants, renamed := s.Value.Extensions["x-enum-varnames"].([]any)
		if !renamed {
			constants = s.Value.Enum
		}
		for _, c := range constants {
			constant := strings.ToUpper(fmt.Sprint(c))
			if other, taken := owners[constant]; taken {
				t.Errorf("%s and %s both have the constant %s", name, other, constant)
			}
			owners[constant] = name
		}
		if s.Value.OneOf != nil {
			unions++
		}
	}
	if all := bytes.Count(description(), []byte(`"oneOf"`)); all != unions {
		t.Errorf("%d of %d unions are components", unions, all)
	}
}

// examplesFit holds the examples of a part of the description against the schemas beside them, and counts them.
func examplesFit(t *testing.T, at string, part any) (n int) {
	t.Helper()
	look := func(name string, example any) {
		t.Helper()
		n++
		text, err := json.Marshal(example)
		if err == nil {
			err = fits(at+"/schema", text)
		}
		if err != nil {
			t.Errorf("example %s at %s: %v", name, at, err)
		}
	}
	switch part := part.(type) {
	case []any:
		for i, one := range part {
			n += examplesFit(t, at+pointerTo(strconv.Itoa(i)), one)
		}
	case map[string]any:
		if part["schema"] != nil {
			if one, ok := part["example"]; ok {
				look("", one)
			}
			several, _ := part["examples"].(map[string]any)
			for name, one := range several {
				look(name, one.(map[string]any)["value"])
			}
		}
		for name, one := range part {
			if name != "example" && name != "examples" {
				n += examplesFit(t, at+pointerTo(name), one)
			}
		}
	}
	return n
}

func TestOpenAPI_AgreesWithTheTable(t *testing.T) {
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	inTable := map[string]bool{}
	for _, r := range routes {
		name := r.method + " " + r.path
		inTable[name] = true
		item := doc.Paths.Value(r.path)
		if item == nil || item.GetOperation(r.method) == nil {
			t.Errorf("%s is not described", name)
			continue
		}
		op := item.GetOperation(r.method)
		if op.Responses.Value(strconv.Itoa(r.status)) == nil {
			t.Errorf("%s: the success %d is not described", name, r.status)
		}
		var schemes []string
		for _, either := range *op.Security {
			for scheme, scopes := range either {
				schemes = append(schemes, strings.Join(append([]string{scheme}, scopes...), " "))
			}
		}
		if r.path == pathSignInWith {
			r.who = user // if it has a token
		}
		if !slices.Equal(schemes, securityOf[r.who]) {
			t.Errorf("%s: described for %v, the table says %v", name, schemes, securityOf[r.who])
		}
	}
	for path, item := range doc.Paths.Map() {
		for method := range item.Operations() {
			if !inTable[method+" "+path] {
				t.Errorf("%s %s is described and not in the table", method, path)
			}
		}
	}
}

func TestOpenAPI_KnowsEveryCodeAndItsStatus(t *testing.T) {
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	known := doc.Components.Schemas["ErrorCode"].Value.Enum
	if len(known) != len(statusOf) {
		t.Errorf("%d codes are described, there are %d", len(known), len(statusOf))
	}
	for code, status := range statusOf {
		if !slices.Contains(known, any(string(code))) {
			t.Errorf("%s is not described", code)
		}
		response := doc.Components.Responses[refusalName(status)]
		if response == nil {
			t.Errorf("%s: the response %d is not described", code, status)
			continue
		}
		if response.Value.Content["application/json"].Examples[string(code)] == nil {
			t.Errorf("%s is not among the examples of %d", code, status)
		}
	}
}

// conforms holds an answer against the description. What is under no path of
// it must be a refusal; objects speak another protocol.
func conforms(t testing.TB, req *http.Request, res *http.Response, body []byte) {
	t.Helper()
	doc, err := described()
	if err != nil {
		t.Fatal(err)
	}
	if res.Header.Get(headerRequestID) == "" {
		t.Errorf("%s %s: no %s", req.Method, req.URL.Path, headerRequestID)
	}
	for path, item := range doc.Paths.Map() {
		params, matched := match(path, req.URL.EscapedPath())
		op := item.GetOperation(req.Method)
		if !matched || op == nil {
			continue
		}
		at := pointerTo("paths", path, strings.ToLower(req.Method), "responses", strconv.Itoa(res.StatusCode))
		if err := agrees(t, op, at, req, res, params, body); err != nil {
			t.Errorf("%s %s answers %d against the description: %v\n%s", req.Method, req.URL.Path, res.StatusCode, err, body)
		}
		return
	}
	if err := fits(pointerTo("components", "schemas", "Failure"), body); err != nil {
		t.Errorf("%s %s is no refusal: %v\n%s", req.Method, req.URL.Path, err, body)
	}
}

// agrees holds an answer against an operation, whose response of this status is at a JSON pointer.
func agrees(t testing.TB, op *openapi3.Operation, at string, req *http.Request, res *http.Response, params map[string]string, body []byte) error {
	t.Helper()
	// Without a version of OpenAPI, headers are held against their schemas as they are, and none is compiled.
	err := openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{
			Request: req, PathParams: params, Route: &routers.Route{Spec: &openapi3.T{}, Method: req.Method, Operation: op},
		},
		Status: res.StatusCode, Header: res.Header.Clone(),
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: true},
	})
	response := op.Responses.Status(res.StatusCode)
	if err != nil || response == nil || len(response.Value.Content) == 0 {
		return err
	}
	kind := res.Header.Get("Content-Type")
	switch {
	case response.Value.Content.Get(kind) == nil:
		return fmt.Errorf("the content type is %q", kind)
	case !strings.HasPrefix(kind, "application/json"):
		return nil
	case response.Ref != "":
		at = strings.TrimPrefix(response.Ref, "#")
	}
	return fits(at+pointerTo("content", "application/json", "schema"), body)
}

// match fits a path into a template.
func match(template, path string) (map[string]string, bool) {
	want, got := strings.Split(template, "/"), strings.Split(path, "/")
	if len(want) != len(got) {
		return nil, false
	}
	params := map[string]string{}
	for i, part := range want {
		switch {
		case strings.HasPrefix(part, "{"):
			params[strings.Trim(part, "{}")] = got[i]
		case part != got[i]:
			return nil, false
		}
	}
	return params, true
}
