package remotelog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/objectstore"
)

const (
	// deleteBatch is how many segments change their state with one write.
	deleteBatch = 200
	// abandonedGrace is how long the objects of an unfinished copy are deleted again in each round. The
	// uploading broker may have been paused or cut off, write the objects after the first deletion, and then
	// die.
	abandonedGrace = time.Hour
)

// deleteSegments records DeleteStarted, deletes the objects, and records DeleteFinished. A later call, on any
// broker, completes what a failure leaves. counters may be nil.
func (t *Tier) deleteSegments(c *catalog, counters *Counters, segments []*tier.Segment) error {
	var starting []*tiering.Segment
	for _, s := range segments {
		s = c.segment(s.ID)
		if s != nil && s.State != tiering.DeleteStarted {
			starting = append(starting, &s.Segment)
		}
	}
	for some := range slices.Chunk(starting, deleteBatch) {
		if err := t.record(c, tiering.DeleteStarted, some...); err != nil {
			return err
		}
	}
	t.warnIfUnmounted(starting)
	// A failure ends the call, so the order is random: one object that cannot be deleted must not block the
	// deletion of the others forever.
	rand.Shuffle(len(segments), func(i, j int) { segments[i], segments[j] = segments[j], segments[i] })
	for some := range slices.Chunk(segments, deleteBatch) {
		if err := t.finishDeletions(c, counters, some); err != nil {
			return err
		}
	}
	return nil
}

// warnIfUnmounted looks in a file:// store for one finished segment of each partition. Under an empty mount
// point, deletions fail and are repeated. But in any other wrong folder they succeed and leave the objects,
// because the store looks the same if the objects are lost, or another broker has just deleted them.
func (t *Tier) warnIfUnmounted(segments []*tiering.Segment) {
	if t.cfg.Node.RemoteStore.Folder == "" {
		return
	}
	checked := map[tiering.Partition]bool{}
	for _, s := range segments {
		if s.State != tiering.CopyFinished || checked[s.Partition] {
			continue
		}
		checked[s.Partition] = true
		key := s.Key(t.prefix) + tiering.SuffixLog
		err := t.store.ReadRange(t.ctx, key, 0, make([]byte, 1))
		if errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrUnusedFolder) {
			t.cfg.Log.Warn("a segment to delete is not in the store. Another broker may have deleted it; "+
				"but if the mount is missing, remove the objects of this partition's deleted segments yourself", "key", key)
		}
	}
}

func (t *Tier) finishDeletions(c *catalog, counters *Counters, segments []*tier.Segment) error {
	deleted := make([]*tiering.Segment, len(segments))
	_, err := objectstore.Overlap(len(segments), overlappingSegments, func(i int) error {
		s := c.segment(segments[i].ID)
		if s == nil || s.State != tiering.DeleteStarted {
			return nil
		}
		t.countIn(counters, func(c *Counters) { c.DeleteRequests.Inc() })
		if err := t.deleteObjects(&s.Segment); err != nil {
			t.countIn(counters, func(c *Counters) { c.DeleteErrors.Inc() })
			return err
		}
		if !s.Abandoned || t.cfg.Now().Sub(time.UnixMilli(s.EventTime)).Abs() > abandonedGrace {
			deleted[i] = &s.Segment
		}
		return nil
	})
	deleted = slices.DeleteFunc(deleted, func(s *tiering.Segment) bool { return s == nil })
	return errors.Join(err, t.record(c, tiering.DeleteFinished, deleted...))
}

func (t *Tier) deleteObjects(s *tiering.Segment) error {
	for _, suffix := range []string{tiering.SuffixManifest, tiering.SuffixIndexes, tiering.SuffixLog} {
		if err := t.store.Delete(t.ctx, s.Key(t.prefix)+suffix); err != nil {
			return err
		}
	}
	return nil
}
