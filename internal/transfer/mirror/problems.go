package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/format/printable"
)

const (
	// A problem is announced once it has lasted for problemGrace, so that an election passes in silence.
	problemGrace    = 5 * time.Second
	problemReminder = time.Minute
	// lastingProblem outlasts the failover of a broker in either cluster.
	lastingProblem = 30 * time.Second
)

// task names something that is tried again and again. It completes "cannot".
type task string

const (
	readSource       task = "read the source"
	readSourceEnds   task = "read the source's end offsets"
	useDestination   task = "use the destination"
	copyRecords      task = "copy all partitions"
	followTopics     task = "follow the topics"
	copyGroups       task = "copy the groups' positions"
	writeCheckpoints task = "write checkpoints to the destination"
	switchTopics     task = "promote the topics"
)

// problems tells the operator when a task keeps failing, and when it works again.
type problems struct {
	notice func(format string, args ...any)

	mu      sync.Mutex
	current map[task]*problem
}

type problem struct {
	err        error
	since      time.Time
	announceAt time.Time
	announced  bool
}

// note records the outcome of an attempt.
func (ps *problems) note(what task, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.current[what]
	switch {
	case err == nil:
		if p != nil && p.announced {
			ps.notice("Able to %s again.", what)
		}
		delete(ps.current, what)
	case p == nil:
		ps.current[what] = &problem{err: err, since: time.Now(), announceAt: time.Now().Add(problemGrace)}
	case time.Now().Before(p.announceAt):
		p.err = err
	default:
		*p = problem{err: err, since: p.since, announceAt: time.Now().Add(problemReminder), announced: true}
		ps.notice("Cannot %s, and trying again: %v.", what, err)
	}
}

// describe returns the problem of the first of the tasks that has one, or "".
func (ps *problems) describe(tasks ...task) string { return ps.describeOlder(0, tasks...) }

// describeOlder is describe for the problems that have lasted for some time.
func (ps *problems) describeOlder(age time.Duration, tasks ...task) string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, what := range tasks {
		if p := ps.current[what]; p != nil && time.Since(p.since) >= age {
			return fmt.Sprintf("cannot %s: %v", what, p.err)
		}
	}
	return ""
}

// sortedValues returns a map's values in the order of their names.
func sortedValues[T any](byName map[string]T) []T {
	values := make([]T, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		values = append(values, byName[name])
	}
	return values
}

// abbreviate lists the first few names.
func abbreviate(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return strings.Join(printable.Names(names), ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(printable.Names(names[:shown]), ", "), len(names)-shown)
}

// abbreviateWithCause puts the cause after the first name, outside any quotes.
func abbreviateWithCause(names []string, cause string) string {
	first := printable.Name(names[0])
	others := strings.TrimPrefix(abbreviate(names), first)
	return fmt.Sprintf("%s (%s)%s", first, printable.Line(cause), others)
}
