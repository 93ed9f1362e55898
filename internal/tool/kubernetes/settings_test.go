package kubernetes

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/kalda/kalda/internal/core/setup"
)

var update = flag.Bool("update", false, "rewrite the chart's files/settings.json")

func TestTheChartHasTheSettingsOfInit(t *testing.T) {
	const file = "../../../packaging/helm/kalda/files/settings.json"
	want, _ := json.MarshalIndent(setup.ChartSettings(), "", "  ")
	want = append(want, '\n')
	if *update {
		os.WriteFile(file, want, 0o644)
	}
	if got, err := os.ReadFile(file); !bytes.Equal(got, want) {
		t.Errorf("%s is outdated (%v): run this test with -update", file, err)
	}
}
