package client

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestDecodeData_KeepsLargeIntegersOfParams(t *testing.T) {
	const params = `{"params": {"seed": {"choices": [1, 0.5, 9007199254740993], "default": {"list": [2]}}}}`
	const settings = `{"presets": {"draw": ` + params + `}}`
	var preset Preset
	var version SettingsVersion
	var check SettingsCheck
	for text, out := range map[string]any{
		params:                           &preset,
		`{"settings": ` + settings + `}`: &version,
		`{"before": ` + settings + `, "after": ` + settings + `}`: &check,
	} {
		if err := decodeData([]byte(text), out); err != nil {
			t.Fatal(err)
		}
	}
	want := Param{Choices: []any{1.0, 0.5, json.Number("9007199254740993")}, Default: map[string]any{"list": []any{2.0}}}
	for i, got := range []map[string]Param{
		preset.Params, version.Settings.Presets["draw"].Params, check.Before.Presets["draw"].Params, check.After.Presets["draw"].Params,
	} {
		if !reflect.DeepEqual(got["seed"], want) {
			t.Errorf("case %d: got %#v", i, got["seed"])
		}
	}
}
