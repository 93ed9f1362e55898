package zookeeper

import (
	"context"
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/testing/explorer/search"
)

// verdict collects a run's log, its coverage and its first violation. Any goroutine may use it.
type verdict struct {
	endRun context.CancelFunc

	mu        sync.Mutex
	output    io.Writer
	violation *search.Violation
	reached   map[string]int
}

func timestamp() string { return time.Now().Format("15:04:05,000") }

func (v *verdict) print(line string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	fmt.Fprint(v.output, line)
}

func (v *verdict) logf(format string, args ...any) {
	v.print(fmt.Sprintf("test [%s] %s\n", timestamp(), fmt.Sprintf(format, args...)))
}

// report ends the run. Only the first violation is kept, since the others may follow from it.
func (v *verdict) report(kind search.Kind, format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.violation == nil {
		v.violation = search.NewViolation(kind, "%s %s", timestamp(), fmt.Sprintf(format, args...))
		v.endRun()
	}
}

func (v *verdict) count(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.reached[path]++
}

func (v *verdict) result() search.Result {
	v.mu.Lock()
	defer v.mu.Unlock()
	return search.Result{Violation: v.violation, Reached: maps.Clone(v.reached)}
}
