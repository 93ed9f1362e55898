package quorum

import (
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/peer"
)

// Metrics holds the counters of a Quorum. The zero value is ready for use. It uses no types of package obs,
// because those would make package raft depend on the metrics library.
type Metrics struct {
	AppendedRecords atomic.Int64 // Records that this node appended as the leader.
	FetchedRecords  atomic.Int64 // Records fetched from a leader's log. Snapshots do not count.
	Commits         atomic.Int64 // Batches that this node committed as the leader.
	CommitMicros    atomic.Int64 // Their total time from the write to the end of the committing round.
	Channel         peer.Traffic // This node's requests to other members.
}

// appendedBatch is a batch that this node wrote as the leader.
type appendedBatch struct {
	epoch kraft.Epoch
	last  kraft.Offset
	at    time.Time
}

func (q *Quorum) countAppend(b kraft.Batch) {
	m := q.cfg.Metrics
	if m == nil {
		return
	}
	records := int64(b.Last - b.Base + 1)
	if s := q.engine.Core().State(); s.Epoch != b.Epoch || s.Role != kraft.Leader && s.Role != kraft.Resigned {
		m.FetchedRecords.Add(records)
		return
	}
	m.AppendedRecords.Add(records)
	q.uncommitted = append(q.uncommitted, appendedBatch{b.Epoch, b.Last, time.Now()})
}

// countCommits times the batches that are now committed. It drops those of an earlier epoch, whose offsets
// may hold another leader's records.
func (q *Quorum) countCommits(s *kraft.State) {
	for ; len(q.uncommitted) > 0; q.uncommitted = q.uncommitted[1:] {
		b := q.uncommitted[0]
		if b.epoch != s.Epoch {
			continue
		}
		if b.last >= s.HighWatermark {
			return
		}
		q.cfg.Metrics.CommitMicros.Add(time.Since(b.at).Microseconds())
		q.cfg.Metrics.Commits.Add(1)
	}
}
