package seglog

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A log with holes lists their offsets in a file in its folder, and verifies those offsets again when it is
// opened. Each range of offsets in that file is called a hint, because it only says where to look. Checksums
// decide what is damaged, so a wrong hint only costs a read. If a hint is missing, the damage is found again
// by the background calls of Log.Scrub.

// maxDamageHints limits the number of hints in the file. If there are more holes, the last hint is widened to
// cover them all.
const maxDamageHints = 1024

// damageHint says that damage was found in the offsets from First to Next-1.
type damageHint struct {
	First batch.Offset `json:"first"`
	Next  batch.Offset `json:"next"`
}

// damageHints is the state of logdir.FileDamageHints.
//
// Invariant: a hint from an earlier run stays in the file until its offsets have been verified.
//
// Log.mu guards it once the log is open.
type damageHints struct {
	saved       []damageHint // what the file holds
	unverified  []damageHint // the hints from an earlier run that have not been verified yet
	writeFailed bool         // The last write failed, and that was logged.
}

// loadDamageHints reads the file of hints at path, which is known to exist. It returns nil if it cannot.
func loadDamageHints(d *Dir, path string) *damageHints {
	var hints []damageHint
	b, err := vfs.ReadFile(d.fs, path)
	if err == nil {
		err = json.Unmarshal(b, &hints)
	}
	if err != nil {
		d.warn("ignoring an unreadable list of damaged offsets; the file can be deleted", "file", path, "error", err)
		return nil
	}
	return &damageHints{saved: hints, unverified: limitHints(slices.Clone(hints))}
}

// verify calls check for each unverified hint, and keeps those for which it returns false.
func (x *damageHints) verify(check func(damageHint) bool) {
	var failed []damageHint
	for _, h := range x.unverified {
		if !check(h) {
			failed = append(failed, h)
		}
	}
	x.unverified = failed
}

// save durably makes the file at path list the unverified hints and the holes. It returns false if the write
// has failed, and must be repeated.
func (x *damageHints) save(d *Dir, path string, holes []*HoleError) bool {
	hints := slices.Clone(x.unverified)
	for _, hole := range holes {
		if h := (damageHint{hole.First, hole.Next}); !slices.Contains(x.unverified, h) {
			hints = append(hints, h)
		}
	}
	hints = limitHints(hints)
	if slices.Equal(hints, x.saved) {
		return true
	}
	err := writeDamageHints(d.fs, path, hints)
	if err == nil {
		x.saved = hints
	} else if !x.writeFailed {
		d.warn("cannot record which offsets are damaged; retrying", "file", path, "error", err)
	}
	x.writeFailed = err != nil
	return err == nil
}

// limitHints shortens hints to maxDamageHints, and widens the last remaining hint to cover the removed ones.
func limitHints(hints []damageHint) []damageHint {
	if len(hints) <= maxDamageHints {
		return hints
	}
	last := &hints[maxDamageHints-1]
	for _, h := range hints[maxDamageHints:] {
		last.First, last.Next = min(last.First, h.First), max(last.Next, h.Next)
	}
	return hints[:maxDamageHints]
}

// verifyDamageHints finds the holes of the previous run again, before other goroutines can use the log. A
// failure does not keep the rest of the log from being served.
func (l *Log) verifyDamageHints() {
	if l.damageHints == nil {
		return
	}
	l.damageHints.verify(func(h damageHint) bool {
		err := errors.Join(l.ScrubRange(h.First, h.Next), l.syncHinted(h))
		if err != nil {
			l.dir.warn("cannot verify offsets that were damaged before the restart", "firstOffset", h.First, "error", err)
		}
		return err == nil
	})
	l.saveDamageHints()
}

// syncHinted syncs the segments that hold a hint's offsets. A process that was killed in spliceInPlace leaves
// the repaired bytes only in the page cache, and the hint must stay until they are durable.
func (l *Log) syncHinted(h damageHint) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := l.segments()
	for i := max(floorSegment(segs, h.First), 0); i < len(segs) && segs[i].base < h.Next; i++ {
		if err := segs[i].syncBatches(); err != nil {
			return l.failOnSyncError(err)
		}
	}
	return nil
}

// saveDamageHints durably brings logdir.FileDamageHints up to date. Loading and rescans update the file when
// they end. Dir.Checkpoint calls this function to retry a failed write, and to drop the hints of holes that
// were repaired, truncated or deleted.
func (l *Log) saveDamageHints() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saveDamageHintsLocked()
}

func (l *Log) saveDamageHintsLocked() {
	holes := l.Holes()
	if l.life.isClosed() || l.damageHints == nil && len(holes) == 0 {
		return
	}
	if l.damageHints == nil {
		l.damageHints = new(damageHints)
	}
	if len(holes) > 0 {
		l.queueForCheckpoint()
	}
	if !l.damageHints.save(l.dir, l.filePath(logdir.FileDamageHints), holes) {
		l.queueForCheckpoint()
	}
}

// writeDamageHints durably replaces the file, or removes it if there are no hints.
func writeDamageHints(fsys vfs.FS, name string, hints []damageHint) error {
	if len(hints) > 0 {
		b, _ := json.Marshal(hints) // Encoding numbers cannot fail.
		return vfs.WriteFile(fsys, name, b)
	}
	if err := fsys.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
