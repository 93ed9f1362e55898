package remotelog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore"
)

// The metadata does not say which store holds a segment. A broker whose mount is missing, or whose URL
// differs, uses a different store from the other brokers. So a replica deletes local segments only when it
// has seen their copies in its own store, and a leader adds a segment only to a store that has the previous
// segment.

// segmentSet is an immutable set of segments' ids.
type segmentSet map[[16]byte]bool

// ConfirmedEnd implements partition.RemoteTier.
func (t *Tier) ConfirmedEnd(p *partition.Partition) batch.Offset {
	r := t.replicaOf(p)
	if l, known := t.reviewedLineage(r); known {
		return r.confirmedEnd(l)
	}
	return p.LocalStart()
}

func (r *replica) isConfirmed(s *tier.Segment) bool {
	set := r.confirmed.Load()
	return set != nil && (*set)[s.ID]
}

func (r *replica) confirmedEnd(l *tier.Lineage) batch.Offset {
	for span := range l.Copied() {
		if !r.isConfirmed(span.Segment) {
			return span.From
		}
	}
	return l.CopiedEnd()
}

// startConfirming starts a task that looks for the copies of the replica's local segments.
func (t *Tier) startConfirming(r *replica, l *tier.Lineage) {
	if r.confirmedEnd(l) == l.CopiedEnd() {
		return
	}
	t.start(&r.confirming, &t.confirmers, r, func() error {
		spans := slices.Collect(l.Copied())
		n, err := objectstore.Overlap(len(spans), overlappingSegments, func(i int) error {
			if r.isConfirmed(spans[i].Segment) {
				return nil
			}
			return t.checkStored(r, spans[i].Segment)
		})
		if err != nil {
			t.count(r, func(c *Counters) { c.CopyErrors.Inc() })
		}
		confirmed := segmentSet{}
		for _, span := range spans[:n] {
			confirmed[span.ID] = true
		}
		r.confirmed.Store(&confirmed)
		return err
	})
}

// checkPredecessor fails unless the store has the segment that the next copy continues, if there is one.
func (t *Tier) checkPredecessor(r *replica, l *tier.Lineage) error {
	if span, found := l.SpanAt(l.CopiedEnd() - 1); found {
		return t.checkStored(r, span.Segment)
	}
	return t.checkMounted()
}

// checkMounted fails if a file:// store has never been used, although the metadata knows a finished copy. The
// first copy of a partition would otherwise start a second store under the mount point.
func (t *Tier) checkMounted() error {
	if t.cfg.Node.RemoteStore.Folder == "" {
		return nil
	}
	for _, c := range t.catalogs() {
		c.mu.Lock()
		s := c.state.AnyCopied()
		c.mu.Unlock()
		if s == nil {
			continue
		}
		err := t.store.ReadRange(t.ctx, s.Key(t.prefix)+tiering.SuffixManifest, 0, make([]byte, 1))
		if errors.Is(err, objectstore.ErrUnusedFolder) {
			return err
		}
		break
	}
	return nil
}

// checkStored fails unless the segment has expired, or the store has its manifest.
func (t *Tier) checkStored(r *replica, s *tier.Segment) error {
	if s.End <= r.LogStart() {
		return nil
	}
	err := t.store.ReadRange(t.ctx, s.Key(t.prefix)+tiering.SuffixManifest, 0, make([]byte, 1))
	if !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	if s.End <= r.LogStart() {
		return nil
	}
	return fmt.Errorf("this broker's store lacks a segment that broker %d has copied. "+
		"Give all brokers the same store for tiered storage, and move the objects there; "+
		"or delete the records before offset %d with kafka-delete-records: %w",
		s.Broker, s.End, err)
}
