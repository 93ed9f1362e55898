package kclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Java's producer keeps working when its topic is deleted and created again. franz-go instead fails all
// records for that topic, so the Sender sends them once more, with a new client. Purging the topic from the
// old client is not enough: the sequence numbers would restart under the same producer id, and the broker
// would drop new batches as duplicates.
//
// The new client has a new producer id, so a resent record can be stored twice. That needs a record in flight
// during the recreation in ZooKeeper mode, or a cut-off broker that still reports the former topic.

// rejectedRecords holds the records that were sent to a topic id that no longer exists, until they are
// resent. They still count toward buffer.memory.
type rejectedRecords struct {
	mu      sync.Mutex
	records []rejectedRecord
}

type rejectedRecord struct {
	sendOrder int64 // the order of the Send calls; franz-go fails records in a different order
	record    *kgo.Record
	done      func(*kgo.Record, error)
}

// resendIfRecreated wraps a record's callback, so that a record that fails with UNKNOWN_TOPIC_ID is kept for
// flushLocked to resend. The records of a transaction are not resent. The caller must hold sendMu.
func (s *Sender) resendIfRecreated(done func(*kgo.Record, error)) func(*kgo.Record, error) {
	s.queuedCount++
	number := s.queuedCount
	return func(r *kgo.Record, err error) {
		if !errors.Is(err, kerr.UnknownTopicID) || s.settings.isSet("transactional.id") {
			done(r, err)
			return
		}
		s.rejected.mu.Lock()
		defer s.rejected.mu.Unlock()
		s.rejected.records = append(s.rejected.records, rejectedRecord{number, r, done})
		if len(s.rejected.records) == 1 {
			go s.Flush() // The caller may be blocked reading its input, and not flush for a long time.
		}
	}
}

// flushLocked waits for all queued records, and then resends the rejected ones with a new client. The caller
// must hold sendMu, so nothing is queued meanwhile and records keep their order.
func (s *Sender) flushLocked() {
	flush(s.Client)
	s.rejected.mu.Lock()
	records := s.rejected.records
	s.rejected.records = nil
	s.rejected.mu.Unlock()
	if len(records) == 0 {
		return
	}
	slices.SortFunc(records, func(a, b rejectedRecord) int { return cmp.Compare(a.sendOrder, b.sendOrder) })
	err := s.replaceClient()
	for _, r := range records {
		if err != nil {
			r.done(r.record, err)
		} else {
			s.Client.Produce(context.Background(), r.record, r.done)
		}
	}
	flush(s.Client)
}

const flushRefreshInterval = 3 * time.Second

// flush waits for a client's queued records. If its producer id is refused while it loads a topic's
// partitions, franz-go neither sends nor fails that topic's records until it next refreshes its metadata.
func flush(client *kgo.Client) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), flushRefreshInterval)
		err := client.Flush(ctx)
		cancel()
		if err == nil {
			return
		}
		client.ForceMetadataRefresh()
	}
}
