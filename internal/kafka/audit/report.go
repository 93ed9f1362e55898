package audit

import (
	"cmp"
	"fmt"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/obs"
)

// report turns the changes of one request into entries.
type report struct {
	actor     Actor
	operation string
	topicName func(id [16]byte) string
	record    func(Entry)

	// The entry that addPart is collecting.
	resource resource
	code     int16
	parts    []byte
}

// resource is what a change applies to, such as the Topic "orders".
type resource struct{ kind, name string }

func topic(name string) resource { return resource{"Topic", name} }

func group(name string) resource { return resource{"Group", name} }

func (t *Trail) newReport(from authorizer.Origin, operation string, record func(Entry)) *report {
	actor := Actor{from.Principal.String(), from.Host.String(), from.ClientID, from.Listener}
	return &report{actor: actor, operation: operation, topicName: t.topicName, record: record}
}

// add reports a change that has a line of its own.
func (r *report) add(res resource, code int16, details string) {
	e := Entry{
		Actor: r.actor, Operation: r.operation, Resource: res.kind + ":" + obs.Clip(res.name), Details: details,
		Result: resultOf(kerr.Code(code)),
	}
	if e.Result != Done {
		e.Error = kerr.Code(code).String()
	}
	r.record(e)
}

// addPart reports the change of a part of a resource, such as a partition. Consecutive parts with the same
// result share a line, as far as they fit.
func (r *report) addPart(res resource, code int16, format string, args ...any) {
	part := fmt.Sprintf(format, args...)
	if res != r.resource || code != r.code || len(r.parts)+len(part) >= maxDetailBytes {
		r.flush()
	}
	if len(r.parts) > 0 {
		r.parts = append(r.parts, ' ')
	}
	r.resource, r.code = res, code
	r.parts = append(r.parts, part...)
}

func (r *report) flush() {
	if len(r.parts) > 0 {
		r.add(r.resource, r.code, string(r.parts))
		r.parts = r.parts[:0]
	}
}

// nameOf returns the name of a topic that a request may have given by its id.
func (r *report) nameOf(name string, id meta.UUID) string {
	if name != "" {
		return obs.Clip(name)
	}
	return cmp.Or(r.topicName(id), id.String())
}

func resultOf(code kerr.Code) Result {
	switch code {
	case kerr.None:
		return Done
	case kerr.RequestTimedOut, kerr.NotController, kerr.NotCoordinator, kerr.CoordinatorNotAvailable,
		kerr.NotLeaderOrFollower, kerr.NotEnoughReplicasAfterAppend, kerr.KafkaStorageError,
		kerr.ConcurrentTransactions, kerr.UnknownServerError:
		return Unknown // A leader can answer so after it has appended to its log.
	}
	return Refused
}

// codes has the error codes of a response, whose items need not be in the order of the request.
type codes[K comparable] map[K]int16

// set keeps a success, so that naming an item twice does not make its change look refused.
func (c codes[K]) set(key K, code int16) {
	if _, known := c[key]; !known || code == 0 {
		c[key] = code
	}
}

// of returns the code of an item. One without an answer has an unknown result.
func (c codes[K]) of(key K) int16 {
	if code, known := c[key]; known {
		return code
	}
	return int16(kerr.UnknownServerError)
}
