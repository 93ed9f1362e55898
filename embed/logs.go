package embed

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"

	"github.com/kalda/kalda/internal/obs"
)

// newLogs returns a node's loggers, and logs the warnings about its configuration.
func (c *Cluster) newLogs(id int, level slog.Level, warnings []string) *obs.Logs {
	logs := obs.NewLogs(nodeLog{c, id}, level)
	for _, w := range warnings {
		logs.Named("config").Warn(w)
	}
	return logs
}

// nodeLog writes a node's lines, marked with its name, to the log that all nodes share.
type nodeLog struct {
	cluster *Cluster
	id      int
}

func (w nodeLog) Write(line []byte) (int, error) {
	if c := w.cluster; c.log != nil {
		c.logMu.Lock()
		defer c.logMu.Unlock()
		fmt.Fprintf(c.log, "%s-%d | %s", c.kind.name, w.id, line)
	}
	return len(line), nil
}

// maxLogTail is how much of the servers' logs a failed test shows.
const maxLogTail = 16 << 10

// logTail keeps the last lines that were written to it.
type logTail struct {
	mu   sync.Mutex
	text []byte
}

func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.text = append(l.text, line...); len(l.text) > maxLogTail; {
		_, l.text, _ = bytes.Cut(l.text, []byte("\n"))
	}
	return len(line), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}
