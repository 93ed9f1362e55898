package kclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
)

// retryLog tells the user why franz-go retries. That library has no hook for retries, and drops their causes
// from its final errors, so retryLog picks them out of its debug log. The tests of package tool provoke these
// messages, and so notice if a new version rewords them.
type retryLog struct {
	cli.Retries
	// The latest refusals of a write and of a read that a change of leader does not explain.
	produce, fetch atomic.Pointer[refusal]
}

type refusal struct {
	text string
	at   time.Time
}

var (
	// retriedBatch matches a part of `t[0{5=>6}, 1{retrying@-1,3(NOT_ENOUGH_REPLICAS: Messages are…)}]`.
	retriedBatch = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(\d+)\{retrying@[^(]*\((([A-Z_]+): [^}]*)\)\}`)
	})
	// refusedPartitions matches `CORRUPT_MESSAGE{t[0 1] u[2]}`.
	refusedPartitions = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`([A-Z_]+)\{([^}]*)\}`)
	})
)

// Level implements kgo.Logger.
func (*retryLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger.
func (l *retryLog) Log(_ kgo.LogLevel, message string, fields ...any) {
	switch {
	case message == "produced":
		l.onProduced(field[string](fields, "to"))
	case message == "fetch stripped partitions":
		l.onPartitionErrors(field[string](fields, "why"), true)
	case strings.Contains(message, "metadata update triggered"):
		why := field[string](fields, "why")
		l.onPartitionErrors(why, strings.HasPrefix(why, "share fetch"))
	case strings.HasPrefix(message, "immediate metadata update had inner errors"):
		l.onPartitionErrors(field[string](fields, "errors"), false)
	case message == retryingRequest:
		err := cmp.Or(field[error](fields, "request_error"), field[error](fields, "response_error"))
		l.onFailure(field[string](fields, "request"), err)
	case strings.HasPrefix(message, "sharded request failed"):
		l.onFailure(field[string](fields, "req"), field[error](fields, "err"))
	case strings.HasPrefix(message, "produce request failed"):
		l.onFailure("Produce", field[error](fields, "err"))
	case strings.HasPrefix(message, "producer id initialization"):
		l.onFailure("InitProducerId", field[error](fields, "err"))
	case strings.HasSuffix(message, "manage loop errored"):
		l.onFailure("joining the group", field[error](fields, "err"))
	case strings.HasPrefix(message, "fetch offsets failed with retryable"):
		l.onFailure("OffsetFetch", field[error](fields, "err"))
	case strings.HasPrefix(message, "handled list results"):
		if pending := fmt.Sprint(field[any](fields, "reloading")); pending != "map[]" {
			l.Failed("list", "a partition's leader does not tell the offset at which to start reading")
		}
	}
}

const retryingRequest = "retrying request"

// noteRetry reports a request that this package repeats, in the same way as those that franz-go repeats.
func noteRetry(client *kgo.Client, req kmsg.Request, err error) {
	if log, ok := client.OptValue(kgo.WithLogger).(kgo.Logger); ok {
		log.Log(kgo.LogLevelDebug, retryingRequest, "request", kmsg.NameForKey(req.Key()), "request_error", err)
	}
}

// field returns the value of a key in a list of keys and values, or the zero value.
func field[T any](fields []any, key string) (value T) {
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] == key {
			value, _ = fields[i+1].(T)
		}
	}
	return value
}

// onFailure ignores failures to connect, which connectHook reports.
func (l *retryLog) onFailure(action string, err error) {
	netErr, ok := errors.AsType[*net.OpError](err)
	isDial := ok && netErr.Op == "dial"
	if err != nil && !isDial && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		l.Failed(action, fmt.Sprintf("%s failed: %v", action, err))
	}
}

func (l *retryLog) onProduced(outcomes string) {
	if !strings.Contains(outcomes, "{retrying") {
		return
	}
	for _, match := range retriedBatch().FindAllStringSubmatch(outcomes, -1) {
		l.onRefusal(&l.produce, match[3], "partition "+match[1]+" refuses writes with "+match[2])
	}
}

func (l *retryLog) onPartitionErrors(errs string, inFetch bool) {
	for _, match := range refusedPartitions().FindAllStringSubmatch(errs, -1) {
		code, text := match[1], fmt.Sprintf("%s for %.200s", match[1], match[2])
		if !inFetch {
			l.Failed(code, text)
			continue
		}
		l.onFetchRefusal(code, text)
	}
}

func (l *retryLog) onFetchRefusal(code, text string) {
	l.onRefusal(&l.fetch, code, "reading failed with "+text)
}

func (l *retryLog) onRefusal(latest *atomic.Pointer[refusal], code, text string) {
	switch code {
	case kerr.NotEnoughReplicas.Message, kerr.NotEnoughReplicasAfterAppend.Message, kerr.RequestTimedOut.Message,
		kerr.KafkaStorageError.Message, kerr.CorruptMessage.Message:
		latest.Store(&refusal{text, time.Now()})
		l.Report(code, text)
	default:
		l.Failed(code, text)
	}
}

// within returns the refusal's text if it is younger than age, and otherwise "". r may be nil.
func (r *refusal) within(age time.Duration) string {
	if r == nil || time.Since(r.at) > age {
		return ""
	}
	return r.text
}
