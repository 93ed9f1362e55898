//go:build processes

package memory

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

var (
	limit      = flag.Int64("limit", 256<<20, "kalda.memory.limit")
	seconds    = flag.Int("seconds", 60, "how long the flood lasts")
	floodConns = flag.Int("conns", 1000, "connections of the flood")
	idleConns  = flag.Int("many", 10000, "silent connections, and half-sent frames")
)

func TestMemoryLimit(t *testing.T) {
	ran := false
	for _, s := range []struct {
		name string
		run  func(*suite.Env) error
	}{
		{"flood", flood},
		{"silent", silent},
		{"half", half},
		{"half-large", halfLarge},
		{"half-cost", halfCost},
		{"slow", slow},
		{"slow-copied", slowCopied},
		{"bodies", bodies},
		{"packed", packed},
	} {
		if *suite.Only == "" || slices.Contains(strings.Split(*suite.Only, ","), s.name) {
			t.Run(s.name, func(t *testing.T) { suite.Run(t, s.run) })
			ran = true
		}
	}
	if !ran {
		t.Errorf("no scenario is called %s", *suite.Only)
	}
}
