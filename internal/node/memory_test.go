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
		t.Errorf("%+v", w)
	}
	if w := bound(64<<20, 1024); w.MaxConns != 768 || w.MaxFrame != 32<<20 || w.MaxBody != 1<<20 ||
		!strings.Contains(log.String(), "requests of more than 33554432 bytes are refused") {
		t.Errorf("%+v\n%s", w, log)
	}
	if w := bound(0, 0); w.MemoryBudget > 0 || w.MaxConns != math.MaxInt32 {
		t.Errorf("%+v", w)
	}
}
