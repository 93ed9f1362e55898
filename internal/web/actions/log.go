package actions

import (
	"errors"
	"net/http"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// Attempt is a submitted form and what came of it.
type Attempt struct {
	Action string
	Target string       // the topic, the group or the user
	User   *access.User // nil without a valid login
	Outcome
	Err error
}

// Log writes one line for an attempt. Only the lines about clients that may not act at all are rate-limited.
func (g *Guard) Log(r *http.Request, a Attempt) {
	log, fields := g.log, []any{"action", a.Action, "target", shorten(a.Target)}
	if a.User != nil {
		fields = append(fields, "principal", a.User.Kafka.Client().Principal.String())
	}
	if a.User == nil || !g.audience.Includes(r) {
		log = g.limitedLog
	}
	fields = append(fields, "remote", r.RemoteAddr)
	fields = append(fields, a.Details...)
	switch {
	case a.Repeated:
		log.Info("console action not repeated", fields...)
	case a.Err == nil:
		log.Info("console action done", fields...)
	case errors.Is(a.Err, kafkaquery.ErrUncertain):
		log.Warn("console action not confirmed", append(fields, "reason", loggableReason(a.Err))...)
	default:
		log.Warn("console action refused", append(fields, "reason", loggableReason(a.Err))...)
	}
}

// loggableReason leaves out the messages that may quote what the user has typed.
func loggableReason(err error) string {
	if code, ok := errors.AsType[kerr.Code](err); ok {
		return code.String()
	}
	refusal := access.RefusalOf(err)
	if refusal.Status == http.StatusBadRequest {
		return "invalid input"
	}
	return shorten(refusal.Reason)
}
