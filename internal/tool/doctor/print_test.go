package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/platform"
)

func TestVerboseSaysOKOnlyForWhatPassed(t *testing.T) {
	for name, c := range map[string]struct {
		harm   func(*patient)
		failed []string // the first words of the lines that are not ok
	}{
		"healthy":     {func(*patient) {}, nil},
		"remark":      {func(p *patient) { p.crashed(4) }, nil},
		"unknown key": {func(p *patient) { p.conf["num.partitons"] = "3" }, []string{"configuration"}},
		"factors":     {func(p *patient) { p.conf["min.insync.replicas"] = "2" }, []string{"configuration"}},
		"name":        {func(p *patient) { p.conf["advertised.listeners"] = "PLAINTEXT://nowhere:1" }, []string{"names"}},
		"port":        {func(p *patient) { p.host.Listen = func(string) error { return platform.ErrAddrInUse } }, []string{"ports"}},
		"clock":       {func(p *patient) { p.host.Synced = func() (bool, error) { return false, nil } }, []string{"clock"}},
		"files":       {func(p *patient) { p.host.Descriptors = func() (uint64, error) { return 10, nil } }, []string{"open"}},
		"full disk":   {func(p *patient) { p.host.Volume = func(string) (Volume, error) { return Volume{}, nil } }, []string{"disk"}},
		"damage":      {func(p *patient) { p.o.Deep = true; p.flip(0) }, []string{"data", "the"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := healthy(t)
			c.harm(p)
			var out strings.Builder
			p.examine().Text(&out, true)
			var failed []string
			for line := range strings.Lines(out.String()) {
				if words := strings.Fields(line); words[0] == "checked" {
					failed = append(failed, words[1])
				}
			}
			if !slices.Equal(failed, c.failed) || !strings.Contains(out.String(), "ok       ") {
				t.Errorf("not ok: %q, want %q\n%s", failed, c.failed, &out)
			}
		})
	}
}
