// Package audit logs one line for each administrative change: who asked, from where, for what, and the
// result.
//
// The line is written by the node that the client called, just before it answers. That node knows the client,
// also behind the console, and sees every result, whether it or a controller decided. So the mechanism is the
// same in KRaft and ZooKeeper mode, and a request that is forwarded twice is still logged once.
//
// No line holds a secret. Each API names the fields that it logs, and results are error codes, because an
// error's message may quote the request.
package audit

import (
	"log/slog"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/obs"
)

// maxDetailBytes bounds Entry.Details in the log. obs.Clip bounds the other fields.
const maxDetailBytes = 4096

// maxPerMinute keeps clients without permissions from filling the disk. They can provoke both results.
var maxPerMinute = map[Result]int{Refused: 1000, Unknown: 10_000}

// Result says whether a change was made.
type Result string

// The results.
const (
	Done    Result = "done"
	Refused Result = "refused"
	Unknown Result = "unknown" // The request failed, as by a timeout, but may have taken effect.
)

// Actor is who asked for a change, and from where.
type Actor struct {
	Principal, Host, Client string
	Via                     string // a listener's name, "console" or "registry"
}

// Entry is a requested change of one resource.
type Entry struct {
	Actor
	Operation, Resource, Details string
	Result                       Result
	Error                        string // the code, unless the result is Done
}

// Trail is a node's audit trail. It is safe for concurrent use. A nil *Trail logs nothing.
type Trail struct {
	log        *slog.Logger
	retriesLog *slog.Logger // rate-limited, for what clients repeat by themselves
	topicName  func(id [16]byte) string

	mu          sync.Mutex
	minuteStart time.Time
	logged      map[Result]int // since minuteStart
	suppressed  int            // entries that were dropped since the last line
}

// New returns a Trail. topicName returns "" for an unknown id.
func New(log *slog.Logger, topicName func(id [16]byte) string) *Trail {
	return &Trail{log: log, retriesLog: obs.RateLimited(log), topicName: topicName}
}

// Record writes the line of an entry.
func (t *Trail) Record(e Entry) {
	if t == nil {
		return
	}
	suppressed, admitted := t.admit(e.Result)
	if !admitted {
		return
	}
	fields := e.fields()
	if suppressed > 0 {
		fields = append(fields, "suppressed", suppressed)
	}
	t.log.Info(message, fields...)
}

const message = "change"

func (e Entry) fields() []any {
	fields := []any{
		"principal", clip(e.Principal), "host", e.Host, "client", clip(e.Client), "via", e.Via,
		"operation", clip(e.Operation), "resource", clip(e.Resource), "result", string(e.Result),
	}
	if e.Error != "" {
		fields = append(fields, "error", e.Error)
	}
	if len(e.Details) > maxDetailBytes {
		e.Details = e.Details[:maxDetailBytes] + "..."
	}
	if e.Details != "" {
		fields = append(fields, "details", e.Details)
	}
	return fields
}

// clip hides passwords first, because a URL that is cut short may no longer be recognized.
func clip(text string) string { return obs.Clip(printable.RedactURLs(text)) }

// admit applies maxPerMinute.
func (t *Trail) admit(result Result) (suppressed int, admitted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.minuteStart) >= time.Minute {
		t.minuteStart, t.logged = time.Now(), map[Result]int{}
	}
	if limit, limited := maxPerMinute[result]; limited && t.logged[result] == limit {
		t.suppressed++
		return 0, false
	}
	t.logged[result]++
	suppressed, t.suppressed = t.suppressed, 0
	return suppressed, true
}
