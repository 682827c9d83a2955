package otlp

import (
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// The messages of opentelemetry/proto/trace/v1 as OTLP's JSON has them: names in lowerCamelCase, 64-bit numbers as text, ids in hex.
type (
	object = map[string]any
	span   struct {
		TraceID    string     `json:"traceId"`
		SpanID     string     `json:"spanId"`
		ParentID   string     `json:"parentSpanId,omitempty"`
		TraceState string     `json:"traceState,omitempty"`
		Name       string     `json:"name"`
		Kind       int        `json:"kind"`
		Start      string     `json:"startTimeUnixNano"`
		End        string     `json:"endTimeUnixNano"`
		Attributes []keyValue `json:"attributes,omitempty"`
		Status     status     `json:"status"`
	}
	status struct {
		Code    int    `json:"code"`
		Message string `json:"message,omitempty"`
	}
	keyValue struct {
		Key   string `json:"key"`
		Value object `json:"value"`
	}
)

// messageOf puts spans, which share a resource, into one request.
func messageOf(spans []sdk.ReadOnlySpan) object {
	var origin *resource.Resource
	byScope := map[string][]span{}
	for _, s := range spans {
		name := s.InstrumentationScope().Name
		origin, byScope[name] = s.Resource(), append(byScope[name], spanOf(s))
	}
	var scopes []object
	for name, spans := range byScope {
		scopes = append(scopes, object{"scope": object{"name": name}, "spans": spans})
	}
	return object{"resourceSpans": []object{{"resource": object{"attributes": attributesOf(origin.Attributes())}, "scopeSpans": scopes}}}
}

func spanOf(s sdk.ReadOnlySpan) span {
	c := s.SpanContext()
	out := span{
		TraceID: c.TraceID().String(), SpanID: c.SpanID().String(), TraceState: c.TraceState().String(),
		Name: s.Name(), Kind: kindOf(s.SpanKind()),
		Start:      strconv.FormatInt(s.StartTime().UnixNano(), 10),
		End:        strconv.FormatInt(s.EndTime().UnixNano(), 10),
		Attributes: attributesOf(s.Attributes()),
	}
	if s.Parent().HasSpanID() {
		out.ParentID = s.Parent().SpanID().String()
	}
	switch s.Status().Code {
	case codes.Ok:
		out.Status.Code = 1
	case codes.Error:
		out.Status = status{2, s.Status().Description}
	}
	return out
}

// kindOf is the protocol's number: the SDK counts alike, but for what is not said, which is internal.
func kindOf(k trace.SpanKind) int {
	return int(trace.ValidateSpanKind(k))
}

func attributesOf(all []attribute.KeyValue) (out []keyValue) {
	for _, kv := range all {
		var value object
		switch kv.Value.Type() {
		case attribute.BOOL:
			value = object{"boolValue": kv.Value.AsBool()}
		case attribute.INT64:
			value = object{"intValue": strconv.FormatInt(kv.Value.AsInt64(), 10)}
		case attribute.FLOAT64:
			value = object{"doubleValue": kv.Value.AsFloat64()}
		default: // lists too, which Stoker does not use
			value = object{"stringValue": kv.Value.String()}
		}
		out = append(out, keyValue{string(kv.Key), value})
	}
	return out
}
