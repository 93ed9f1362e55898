package node

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func TestMemory_BoundsTheSockets(t *testing.T) {
	cfg := embedded(t, t.TempDir())
	log := new(bytes.Buffer)
	bound := func(limit memory.Limit, files uint64) wire.Config {
		w, err := wireConfig(cfg, cfg.Scope)
		if err != nil {
			t.Fatal(err)
		}
		socketMemory{limit: limit}.bound(cfg, &w, files, slog.New(slog.NewTextHandler(log, nil)))
		return w
	}
	if w := bound(256<<20, 20000); w.MemoryBudget != 64<<20 || w.MaxConns != 13107 || w.MaxFrame != 100<<20 {
		t.Errorf("bound(256 MiB, 20000 files) = %+v; want a budget of 64 MiB, 13107 connections and frames of 100 MiB", w)
	}
	if w := bound(64<<20, 1024); w.MaxConns != 768 || w.MaxFrame != 32<<20 || w.MaxBody != 1<<20 ||
		!strings.Contains(log.String(), "requests of more than 33554432 bytes are refused") {
		t.Errorf("bound(64 MiB, 1024 files) = %+v; want 768 connections, frames of 32 MiB, bodies of 1 MiB, and the frame limit in the log:\n%s",
			w, log)
	}
	if w := bound(0, 0); w.MemoryBudget > 0 || w.MaxConns != math.MaxInt32 {
		t.Errorf("bound(0, 0) = %+v; want no budget and math.MaxInt32 connections", w)
	}
}
