package handlers

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"golang.org/x/text/unicode/norm"
)

// input is how a request becomes the In of a handler.
type input struct {
	params []param
	body   []int // the member that the body goes into, as reflect has it; nil: none is read, or In is it
	whole  bool  // In is the body
	strict bool
	bounds bounds // of the body
}

// param is a member of In that comes out of the path, the query or a header.
type param struct {
	field reflect.StructField
	where string // path, query or header
	name  string
	of    func(*call, string) string
}

// textual is a parameter that says itself what it may be.
type textual interface{ parse(text string) error }

// set parses a parameter's text into its member.
func (p param) set(field reflect.Value, text string) (err error) {
	var wrong flaws
	switch to := field.Addr().Interface().(type) {
	case textual:
		return to.parse(text)
	case *bool:
		*to = text == "true"
		wrong.unless(*to || text == "false", p.name, "must be true or false")
	case *int64:
		*to, err = strconv.ParseInt(text, 10, 64)
		wrong.unless(err == nil, p.name, "must be a whole number")
	case *time.Time:
		*to, err = time.Parse(time.RFC3339, text)
		wrong.unless(err == nil, p.name, "must be a time as in 2026-01-02T15:04:05Z")
	case *[]string:
		*to = strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
	default:
		field.SetString(text)
	}
	return wrong.refusal()
}

func inputOf(t reflect.Type, path string, strict bool) *input {
	in := &input{strict: strict}
	body := t
	for _, f := range reflect.VisibleFields(t) {
		if name := f.Tag.Get("path"); name != "" {
			if name == "*" {
				name = path[strings.Index(path, "{")+1 : strings.Index(path, "}")]
			}
			in.params = append(in.params, param{f, "path", name, (*call).param})
		} else if name := f.Tag.Get("query"); name != "" {
			in.params = append(in.params, param{f, "query", name, (*call).query})
		} else if name := f.Tag.Get("header"); name != "" {
			in.params = append(in.params, param{f, "header", name, (*call).header})
		} else if f.Name == "Body" && len(f.Index) == 1 {
			in.body, body = f.Index, f.Type
		}
	}
	if in.whole = in.params == nil && in.body == nil && t.NumField() > 0; in.whole || in.body != nil {
		in.bounds = boundsOf(body)
	}
	return in
}

// read fills a value of In. Whatever is wrong with the path comes first, then the query, then the body, of which all is told at once.
func (in *input) read(c *call, into reflect.Value) error {
	for _, p := range in.params {
		text := p.of(c, p.name)
		if text == "" {
			continue
		}
		if err := p.set(into.FieldByIndex(p.field.Index), text); err != nil {
			return err
		}
	}
	switch {
	case in.body != nil:
		into = into.FieldByIndex(in.body)
	case !in.whole:
		return nil
	}
	in.bounds.fill(into)
	if own, ok := into.Addr().Interface().(interface{ begin() }); ok {
		own.begin()
	}
	if err := c.decode(into.Addr().Interface(), json.RejectUnknownMembers(in.strict)); err != nil {
		return err
	}
	var wrong flaws
	in.bounds.check(into, nil, &said{body: c.body}, &wrong)
	return wrong.refusal()
}

// bounds are what the members of a body have to be, as their types say in tags, such as `limit:"required,min=1,max=100"`:
//
//	required   it is there and not null; otherwise one that is left out is not looked at
//	min, max   of a number, of a text's characters, or of a list's entries
//	visible    a text of visible ASCII characters
//	key        a text that can name an object: URLs are signed for no other
//	one        of some words, with | between them
//	usual      what it is when it is left out
//	each       characters that a list's texts, or an object's names, may have at most
//	named      none of these is empty
//	dive       the members of what is in it are looked at, too
type bounds []bound

type bound struct {
	index    []int
	name     string
	required bool
	visible  bool
	key      bool
	ranged   bool // there is a least or a most
	least    int64
	most     int64 // 0: no bound
	words    []string
	usual    int64
	filled   bool // with usual
	each     int
	named    bool
	inner    bounds
}

func boundsOf(t reflect.Type) (all bounds) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		tag := f.Tag.Get("limit")
		if tag == "" {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		b := bound{index: f.Index, name: name}
		for rule := range strings.SplitSeq(tag, ",") {
			b.take(f, rule)
		}
		all = append(all, b)
	}
	return all
}

func (b *bound) take(f reflect.StructField, rule string) {
	word, value, _ := strings.Cut(rule, "=")
	number := func() int64 {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			panic(fmt.Sprintf("%s: limit %q: %v", f.Name, rule, err)) // a test reads all of them
		}
		return n
	}
	switch word {
	case "required":
		b.required = true
	case "named":
		b.named = true
	case "visible":
		b.visible = true
	case "key":
		b.key = true
	case "min":
		b.least, b.ranged = number(), true
	case "max":
		b.most, b.ranged = number(), true
	case "usual":
		b.usual, b.filled = number(), true
	case "each":
		b.each = int(number())
	case "one":
		b.words = strings.Split(value, "|")
	case "dive":
		b.inner = boundsOf(f.Type)
	default:
		panic(fmt.Sprintf("%s: no limit is called %q", f.Name, word))
	}
}

// fill gives members their usual values, which the body may change.
func (all bounds) fill(into reflect.Value) {
	for _, b := range all {
		if b.filled {
			if f := into.FieldByIndex(b.index); f.Kind() == reflect.Float64 {
				f.SetFloat(float64(b.usual))
			} else {
				f.SetInt(b.usual)
			}
		}
	}
}

func (all bounds) check(v reflect.Value, within []string, s *said, wrong *flaws) {
	for i := range all {
		b := &all[i]
		f := v.FieldByIndex(b.index)
		for f.Kind() == reflect.Pointer && !f.IsNil() {
			f = f.Elem()
		}
		at := append(within[:len(within):len(within)], b.name)
		if f.Kind() == reflect.Pointer || (!b.filled || within != nil) && f.IsZero() {
			missing := b.required && !s.names(at)
			wrong.unless(!missing, strings.Join(at, "."), "is required")
			if missing || !b.required {
				continue
			}
		}
		if why := b.misses(f); why != "" {
			wrong.unless(false, strings.Join(at, "."), "%s", why)
			continue
		}
		b.dive(f, at, s, wrong)
	}
}

func (b *bound) dive(f reflect.Value, at []string, s *said, wrong *flaws) {
	if b.inner == nil {
		return
	}
	switch f.Kind() {
	case reflect.Struct:
		b.inner.check(f, at, s, wrong)
	case reflect.Slice:
		for i := range f.Len() {
			b.inner.check(f.Index(i), append(at[:len(at):len(at)], strconv.Itoa(i)), s, wrong)
		}
	case reflect.Map:
		keys := f.MapKeys()
		sort.Slice(keys, func(i, j int) bool { return keys[i].String() < keys[j].String() })
		for _, key := range keys {
			b.inner.check(f.MapIndex(key), append(at[:len(at):len(at)], key.String()), s, wrong)
		}
	}
}

// misses says what is wrong with a value; "" for nothing.
func (b *bound) misses(f reflect.Value) string {
	switch f.Kind() {
	case reflect.String:
		return b.missesText(f.String())
	case reflect.Int, reflect.Int64:
		return b.missesNumber(float64(f.Int()))
	case reflect.Uint64:
		return b.missesNumber(float64(f.Uint()))
	case reflect.Float64:
		return b.missesNumber(f.Float())
	case reflect.Slice, reflect.Map:
		return b.missesList(f)
	}
	return ""
}

func (b *bound) missesText(text string) string {
	if b.words != nil && !slices.Contains(b.words, text) {
		return "must be " + strings.Join(b.words[:len(b.words)-1], ", ") + " or " + b.words[len(b.words)-1]
	}
	n := int64(letters(text))
	fits := n >= b.least && (b.most == 0 || n <= b.most)
	switch {
	case b.visible && !(fits && saneVisible.MatchString(text)):
		return fmt.Sprintf("must be %d to %d visible ASCII characters", max(b.least, 1), b.most)
	case !fits && b.least == 0:
		return fmt.Sprintf("may have %d characters", b.most)
	case !fits:
		return fmt.Sprintf("must have %d to %d characters", b.least, b.most)
	case b.key:
		return missesKey(text)
	}
	return ""
}

func (b *bound) missesNumber(n float64) string {
	switch {
	case !b.ranged, n >= float64(b.least) && (b.most == 0 || n <= float64(b.most)):
		return ""
	case b.most == 0:
		return fmt.Sprintf("must be %d or more", b.least)
	}
	return fmt.Sprintf("must be %d to %d", b.least, b.most)
}

func (b *bound) missesList(f reflect.Value) string {
	switch n := int64(f.Len()); {
	case b.most > 0 && n > b.most && b.least == 0:
		return fmt.Sprintf("may name %d", b.most)
	case n < b.least || b.most > 0 && n > b.most:
		return fmt.Sprintf("must hold %d to %d", b.least, b.most)
	case b.each == 0:
		return ""
	}
	for key, name := range f.Seq2() {
		if f.Kind() == reflect.Map {
			name = key
		}
		switch n := letters(name.String()); {
		case n == 0 && b.named:
			return "has an empty name"
		case n > b.each:
			return fmt.Sprintf("has a name of more than %d characters", b.each)
		}
	}
	return ""
}

// letters counts a text's characters as people do: phones and Macs send each Korean letter as two or three.
func letters(text string) int { return utf8.RuneCountInString(norm.NFC.String(text)) }

var saneVisible = saneOf(0, math.MaxInt, visible)

// said tells a member that is left out from one that is 0 or "", which the types do not. It reads the body again for that, once, and
// only when something that is required has such a value.
type said struct {
	body []byte
	read bool
	tree any
}

func (s *said) names(at []string) bool {
	if !s.read {
		s.read = true
		if len(s.body) == 0 || json.Unmarshal(s.body, &s.tree) != nil { // it was decoded before
			s.tree = nil
		}
	}
	now := s.tree
	for _, name := range at {
		switch in := now.(type) {
		case map[string]any:
			now = in[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i >= len(in) {
				return false
			}
			now = in[i]
		default:
			return false
		}
	}
	return now != nil
}
