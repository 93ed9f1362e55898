package obs

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Each message may be logged logBurst times in a row, and then once per logInterval.
const (
	logBurst    = 20
	logInterval = 10 * time.Second
)

// RateLimited returns a logger for messages that clients can provoke at will, such as refusals. It drops the
// repeats of a message that come too fast, and reports their number in the attribute "suppressed" of the next
// one that it logs. Messages must be constants, with the details in attributes: a counter is kept for each.
func RateLimited(log *slog.Logger) *slog.Logger {
	return slog.New(limitedHandler{log.Handler(), &logLimits{messages: map[string]logLimit{}}})
}

type limitedHandler struct {
	slog.Handler
	limits *logLimits
}

type logLimits struct {
	mu       sync.Mutex
	messages map[string]logLimit
}

// logLimit is a token bucket, kept as the time at which it will be full again.
type logLimit struct {
	fullAt     time.Time
	suppressed int
}

func (l *logLimits) allow(message string, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := l.messages[message]
	debt := max(limit.fullAt.Sub(now), 0) + logInterval
	if debt > logBurst*logInterval {
		limit.suppressed++
		l.messages[message] = limit
		return 0, false
	}
	l.messages[message] = logLimit{fullAt: now.Add(debt)}
	return limit.suppressed, true
}

func (h limitedHandler) Handle(ctx context.Context, r slog.Record) error {
	suppressed, ok := h.limits.allow(r.Message, r.Time)
	if !ok {
		return nil
	}
	if suppressed > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("suppressed", suppressed))
	}
	return h.Handler.Handle(ctx, r)
}

func (h limitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limitedHandler{h.Handler.WithAttrs(attrs), h.limits}
}

func (h limitedHandler) WithGroup(name string) slog.Handler {
	return limitedHandler{h.Handler.WithGroup(name), h.limits}
}
