// Package actions holds all that the web console can change: it produces and resends records, resets a
// group's offsets, creates, changes and deletes topics, and changes users' rights. Package pages has the
// forms.
//
// Each change is an ordinary Kafka request in the user's name, which the broker or the controller authorizes.
// A Guard decides which HTTP requests may act at all, runs each submitted form once, and logs the result.
package actions

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// Timeout bounds one action.
const Timeout = 20 * time.Second

// brokerTimeoutMs leaves a broker the time to answer that it has timed out.
const brokerTimeoutMs = int32(Timeout / 2 / time.Millisecond)

var errNoAnswer = fmt.Errorf("the response lacks a result: %w", kafkaquery.ErrUncertain)

func invalid(format string, args ...any) error {
	return &access.Refusal{Status: http.StatusBadRequest, Reason: fmt.Sprintf(format, args...)}
}

func conflict(format string, args ...any) error {
	return &access.Refusal{Status: http.StatusConflict, Reason: fmt.Sprintf(format, args...)}
}

// explainOldBroker adds the likely cause to the error of a write that older brokers do not take for a user.
func explainOldBroker(err error) error {
	if errors.Is(err, kafkaquery.ErrUncertain) && peer.IsDisconnect(err) {
		return fmt.Errorf("%w (a broker before Kalda 0.6.0 closes the connection at this request)", err)
	}
	return err
}

// resultOf turns a broker's answer into nil, an ErrUncertain, or a Refusal that is joined with its code.
func resultOf(errorCode int16, message *string) error {
	code := kerr.Code(errorCode)
	refusal := &access.Refusal{
		Status: http.StatusBadRequest, Reason: "The cluster refuses: " + code.String() + ".",
	}
	switch {
	case code == kerr.None:
		return nil
	case mayHaveTakenEffect(code):
		return fmt.Errorf("%w: %w", code, kafkaquery.ErrUncertain)
	case kafkaquery.IsDenial(code):
		refusal.Status, refusal.Reason = http.StatusForbidden, "You lack the permission: "+code.String()+"."
	case code.Retriable():
		refusal.Status = http.StatusServiceUnavailable
	}
	if message != nil {
		refusal.Reason += " " + *message
	}
	return errors.Join(refusal, code)
}

// mayHaveTakenEffect reports whether a leader can answer with a code after it has appended to its log.
func mayHaveTakenEffect(code kerr.Code) bool {
	switch code {
	case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.NotLeaderOrFollower,
		kerr.KafkaStorageError, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.NotController,
		kerr.UnknownServerError:
		return true
	}
	return false
}
