package appfile

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/akfldk1028/stoker/client"
)

// What `config pull` writes after a deploy has every key of the deployed file.
func TestJobShapes_SurviveDeployAndPull(t *testing.T) {
	lines := []string{
		`[presets.draw]`, `plans = ["pro"]`, `inputs = []`, `outputs = [{ name = "image" }, { name = "mask", optional = true }]`,
		`[presets.draw.params.scale]`, `type = "number"`, `choices = [0.5, 4000000]`, `min = 0`, `default = 0.5`, `surcharge = { "0.5" = 2 }`,
		`[presets.draw.params.tile]`, `type = "boolean"`, `default = false`,
		`[presets.draw.params.box]`, `type = "json"`, `default = { size = [1, 2], title = "" }`,
		`[presets.face]`, `inputs = [{ name = "face", per = "job", min = 0, max = 20 }]`, `outputs = []`,
		`[limits]`, `max_upload = "1MiB"`, `max_output = "1GiB"`,
	}
	parsed, err := Parse(Name, []byte(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	wire, err := json.Marshal(parsed)
	if err != nil {
		t.Fatal(err)
	}
	var pulled client.Settings
	if err := json.Unmarshal(wire, &pulled); err != nil {
		t.Fatal(err)
	}
	text := Write(pulled)
	for _, line := range lines {
		if !strings.Contains(text, line) {
			t.Errorf("the pulled file lacks %s", line)
		}
	}
	if _, err := Parse(Name, []byte(text)); err != nil {
		t.Errorf("the pulled file is invalid: %v", err)
	}
}
