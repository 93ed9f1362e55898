package logdirs

import (
	"context"
	"log/slog"
	"maps"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// hold says that a log has tombstones or markers which only another replica keeps from being removed.
type hold struct {
	awaited batch.Offset // what the other replicas must have compacted
	slowest progress     // as last asked
}

func (h hold) released() bool { return h.slowest.offset >= h.awaited }

// setHold records a hold, and logs it unless only its offsets have changed. A replica that answers has merely
// not had its own round yet, which is normal.
func (c *cleaner) setHold(p *partition.Partition, h hold) {
	c.mu.Lock()
	old, known := c.holds[p]
	c.holds[p] = h
	c.mu.Unlock()
	now, was := h.slowest, old.slowest
	if h.released() || known && now.replica == was.replica && (now.err == nil) == (was.err == nil) {
		return
	}
	level, detail := slog.LevelInfo, slog.Int64("replicaCompactedTo", int64(now.offset))
	if now.err != nil {
		level, detail = slog.LevelWarn, slog.Any("error", now.err)
	}
	c.set.log.Log(context.Background(), level,
		"compaction keeps tombstones and transaction markers until a replica has compacted past them",
		"partition", p.String(), "replica", now.replica, "offset", h.awaited, detail)
}

func (c *cleaner) clearHold(p *partition.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.holds, p)
}

// holdReleased reports whether p deserves a round although little or nothing was appended to it.
func (c *cleaner) holdReleased(p *partition.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.holds[p]
	return ok && h.released()
}

// refreshHolds asks the replicas of all held logs again. Idle workers call it.
func (c *cleaner) refreshHolds() {
	c.mu.Lock()
	holds := maps.Clone(c.holds)
	c.mu.Unlock()
	if len(holds) == 0 {
		return
	}
	poll := c.set.newReplicaPoll()
	defer poll.close()
	for p, h := range holds {
		hosted := c.set.cfg.Table().TopicByID(p.ID()).Partition(p.Number()) == p
		if !hosted || p.Offline() || !p.Config().Log.Compact {
			c.clearHold(p)
		} else if h.slowest = poll.slowest(p); !c.set.stopped() {
			c.setHold(p, h)
		}
	}
}

// HeldLogs counts the logs that keep tombstones or markers for another replica: for one that does not tell
// how far it is, and for one that has not compacted far enough.
func (s *Set) HeldLogs() (unavailable, behind int) {
	s.cleaner.mu.Lock()
	defer s.cleaner.mu.Unlock()
	for _, h := range s.cleaner.holds {
		if h.slowest.err != nil {
			unavailable++
		} else if !h.released() {
			behind++
		}
	}
	return unavailable, behind
}
