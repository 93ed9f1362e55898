package mirror

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/tool/cli"
)

const maxWarningsPerMinute = 20

// warnings takes the lines of one cluster's clients, and says which cluster they mean. The clients would
// repeat them every second, and a standby's source can be down for days.
type warnings struct {
	out      io.Writer
	cluster  string
	progress *cli.ProgressLine

	mu      sync.Mutex
	since   time.Time
	printed map[string]bool
}

func (w *warnings) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.since) >= time.Minute {
		w.since, w.printed = time.Now(), map[string]bool{}
	}
	if !w.printed[string(line)] && len(w.printed) < maxWarningsPerMinute {
		w.printed[string(line)] = true
		w.progress.End()
		fmt.Fprintf(w.out, "[%s] %s\n", w.cluster, printable.Line(strings.TrimSuffix(string(line), "\n")))
	}
	return len(line), nil
}
