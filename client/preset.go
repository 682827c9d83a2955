package client

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// Param declares one parameter of a preset.
type Param struct {
	// One of string, integer, number, boolean or json.
	Type        string `toml:"type" json:"type"`
	Description string `toml:"description" json:"description,omitempty"`
	// The only values that are accepted.
	Choices []any `toml:"choices" json:"choices,omitempty"`
	// The smallest value of an integer or a number.
	Min *float64 `toml:"min" json:"min,omitzero"`
	// The largest value of an integer or a number.
	Max *float64 `toml:"max" json:"max,omitzero"`
	// The maximum number of characters of a string.
	MaxLength int `toml:"max_length" json:"max_length,omitzero"`
	// The value if the job sets none. Without a default, the parameter is required unless it is
	// optional.
	Default any `toml:"default" json:"default,omitzero"`
	// If true, the parameter may be left out although it has no default.
	Optional bool `toml:"optional" json:"optional,omitzero"`
	// Extra credits per item, by value. A string is its own key. Other values are written as in
	// JSON, such as "4" or "true".
	Surcharge map[string]int64 `toml:"surcharge" json:"surcharge,omitempty"`
}

// decodeData decodes the data of a response. The numbers in a Param's Choices and Default become
// float64, but an integer that would lose digits, such as a 64-bit seed, becomes a [json.Number].
//
// This is not a method of Param, because a struct that embeds Param would inherit it.
func decodeData(text []byte, out any) error {
	var restoreFloats func()
	switch v := out.(type) {
	case *Preset:
		restoreFloats = func() { restoreParamFloats(v.Params) }
	case *SettingsVersion:
		restoreFloats = func() { restoreSettingsFloats(v.Settings) }
	case *SettingsCheck:
		restoreFloats = func() { restoreSettingsFloats(v.Before, v.After) }
	default:
		return json.Unmarshal(text, out)
	}
	defer restoreFloats()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(out)
}

func restoreSettingsFloats(all ...Settings) {
	for _, settings := range all {
		for _, preset := range settings.Presets {
			restoreParamFloats(preset.Params)
		}
	}
}

func restoreParamFloats(params map[string]Param) {
	for name, p := range params {
		floatsWhereExact(p.Choices)
		p.Default = floatsWhereExact(p.Default)
		params[name] = p
	}
}

// floatsWhereExact converts the numbers in a decoded value. It changes slices and maps in place.
func floatsWhereExact(value any) any {
	switch v := value.(type) {
	case json.Number:
		number, err := v.Float64()
		isInteger := !strings.ContainsAny(v.String(), ".eE")
		if err == nil && (!isInteger || strconv.FormatFloat(number, 'f', -1, 64) == v.String()) {
			return number
		}
	case []any:
		for i, element := range v {
			v[i] = floatsWhereExact(element)
		}
	case map[string]any:
		for name, member := range v {
			v[name] = floatsWhereExact(member)
		}
	}
	return value
}

// The values of [PresetInput.Per].
const (
	PerItem = "item"
	PerJob  = "job"
)

// PresetInput declares an image that the app uploads.
type PresetInput struct {
	Name        string `toml:"name" json:"name"`
	Description string `toml:"description" json:"description,omitempty"`
	// Either item (the default), for one file per item, or job, for files that all items share.
	Per string `toml:"per" json:"per,omitempty"`
	// The minimum number of files of a shared input. The default is 1.
	Min *int `toml:"min" json:"min,omitzero"`
	// The maximum number of files of a shared input. The default is min, or 1 if min is 0.
	Max *int `toml:"max" json:"max,omitzero"`
}

// PresetOutput declares a file that the worker uploads for each item.
type PresetOutput struct {
	Name        string `toml:"name" json:"name"`
	Description string `toml:"description" json:"description,omitempty"`
	// If true, an item can be done without this file.
	Optional bool `toml:"optional" json:"optional,omitzero"`
}

// File is one stored output of an item.
type File struct {
	Name string `json:"name"` // The name of the preset's output.
	Key  string `json:"key"`
	// A presigned URL for GET. The download's file name has the extension of the content type.
	URL         string `json:"url"`
	ContentType string `json:"content_type"` // Empty if unknown.
	Size        int64  `json:"size"`         // In bytes. 0 if unknown.
}

// GrantFile is an input or an output of a leased item.
type GrantFile struct {
	Name string `json:"name"`
	Key  string `json:"key"`
	// A presigned URL: GET for an input, PUT for an output.
	URL string `json:"url"`
	// The value job marks an input that all items of the job share.
	Per string `json:"per,omitempty"`
	// True for an output that the worker may leave out.
	Optional bool `json:"optional,omitzero"`
}

// JobFiles lists the inputs and outputs of a job that moves to another cell.
type JobFiles struct {
	Inputs   []JobInput     `json:"inputs"`
	Outputs  []PresetOutput `json:"outputs"`
	Declared bool           `json:"declared"` // True if the preset declares its outputs.
}

// JobInput is one input of a job that moves to another cell.
type JobInput struct {
	Name   string `json:"name"`
	Shared bool   `json:"shared,omitzero"`
	Count  int    `json:"count,omitzero"` // The number of files of a shared input.
}

// MovedItem is the JSON result and the output list of an item that moves to another cell.
type MovedItem struct {
	JobID  string        `json:"job_id"`
	Idx    int           `json:"idx"`
	Result JSON          `json:"result,omitzero"`
	Files  []WebhookFile `json:"files,omitempty"`
}
