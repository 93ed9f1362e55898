// Package destination writes a mirror or a restore into a Kalda cluster: it prepares the topics, appends the
// source's batches at their offsets, commits groups' offsets, and carries out the steps of a promotion.
// Every call can be repeated, also by a second process, because the brokers check each change. Topics have
// the names that they have in the destination.
//
// Until its promotion, a copy applies no retention, and follows the source's log start. Every 2^31 offsets of
// a gap cost it a segment, and a gap above 2^44 stops the partition. A transaction whose marker fell into an
// accepted gap stays open until its producer's next marker, the log start or the promotion ends it.
package destination

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

const (
	// patience is how long a step is retried. It exceeds the time in which a silent broker is replaced.
	patience = 30 * time.Second
	// brokerTimeoutMs is how long a broker may wait for a commit, and callTimeout how long its reply may take.
	brokerTimeoutMs = 10_000
	callTimeout     = 25 * time.Second

	// maxEntries bounds the topics or partitions in one request.
	maxEntries = 500
)

// Writer writes to one cluster. It keeps no positions, and is safe for concurrent use.
type Writer struct {
	client *kgo.Client

	mu      sync.Mutex
	layouts map[string]*layout // at most one for each topic of the cluster
}

// New returns a Writer that uses a client of the destination. The client must not have acks=0.
func New(client *kgo.Client) *Writer {
	return &Writer{client: client, layouts: map[string]*layout{}}
}

// call sends one request, with a deadline.
func call[R kmsg.Response](ctx context.Context, to kmsg.Requestor, req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp, err := to.Request(ctx, req)
	if err != nil {
		var none R
		return none, fmt.Errorf("%s request to the destination: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp.(R), nil
}

// retry repeats step until it succeeds or fails permanently, or patience or ctx ends. It returns step's last
// error.
func retry(ctx context.Context, step func() error) error {
	deadline := time.Now().Add(patience)
	backoff := clock.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	return backoff.Retry(ctx.Done(), step, func(err error, _ int) bool {
		return !Permanent(err) && !time.Now().After(deadline)
	})
}

// chunkBy splits items into runs of at most maxEntries, whose weights add up to at most limit. A heavier item
// is a run of its own.
func chunkBy[T any](items []T, limit int, weight func(T) int) (runs [][]T) {
	for len(items) > 0 {
		n, total := 1, weight(items[0])
		for n < min(len(items), maxEntries) && total+weight(items[n]) <= limit {
			total += weight(items[n])
			n++
		}
		runs, items = append(runs, items[:n]), items[n:]
	}
	return runs
}
