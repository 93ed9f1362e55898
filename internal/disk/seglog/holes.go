package seglog

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/kalda/kalda/internal/format/batch"
)

// HoleError describes a hole: damaged bytes that stay in a segment, and whose records cannot be read.
type HoleError struct {
	File        string
	Pos, End    int64        // The damaged bytes are at the positions Pos to End-1.
	First, Next batch.Offset // They held the offsets First to Next-1.
}

func (e *HoleError) Error() string {
	return fmt.Sprintf("%s: %v: damaged from position %d to %d: offsets %d to %d cannot be read", e.File,
		ErrCorrupt, e.Pos, e.End, e.First, e.Next-1)
}

// ResumeOffset returns the first offset after the hole, where reading can resume.
func (e *HoleError) ResumeOffset() batch.Offset { return e.Next }

// Unwrap returns ErrCorrupt.
func (e *HoleError) Unwrap() error { return ErrCorrupt }

// holeSet holds the known holes of a log.
//
// Invariant: the holes are sorted by offset and do not overlap. A published list is never changed.
//
// Readers need no lock, and changes hold Log.mu.
type holeSet struct {
	list    atomic.Pointer[[]*HoleError] // replaced when a hole is found, repaired or removed
	lastEnd atomic.Int64                 // the highest HoleError.Next since the log was opened
	// changes counts how often a hole was found or its repair began. A running compaction fails with ErrChanged
	// if this count changes. Log.mu guards it.
	changes int
}

func (x *holeSet) all() []*HoleError {
	if p := x.list.Load(); p != nil {
		return *p
	}
	return nil
}

// next returns the first hole that contains offset o or follows it, or nil.
func (x *holeSet) next(o batch.Offset) *HoleError {
	for _, h := range x.all() {
		if h.Next > o {
			return h
		}
	}
	return nil
}

// without returns a copy of the list, without the holes that drop selects.
func (x *holeSet) without(drop func(*HoleError) bool) []*HoleError {
	return slices.DeleteFunc(slices.Clone(x.all()), drop)
}

// add records a hole, and reports whether it is new. It replaces the holes that it overlaps, since they were
// found with less information.
func (x *holeSet) add(h *HoleError) bool {
	if known := x.next(h.First); known != nil && known.First == h.First && known.Next == h.Next {
		return false
	}
	all := append(x.without(func(old *HoleError) bool { return old.First < h.Next && old.Next > h.First }), h)
	slices.SortFunc(all, func(a, b *HoleError) int { return cmp.Compare(a.First, b.First) })
	x.lastEnd.Store(max(x.lastEnd.Load(), int64(h.Next)))
	x.list.Store(&all)
	x.changes++
	return true
}

// beginRepair records that the bytes of a hole are about to change.
func (x *holeSet) beginRepair() { x.changes++ }

// changeCount returns how often a hole was found or its repair began. The caller holds Log.mu.
func (x *holeSet) changeCount() int { return x.changes }

// highestEnd returns the highest end of any hole since the log was opened, or 0.
func (x *holeSet) highestEnd() batch.Offset { return batch.Offset(x.lastEnd.Load()) }

// remove forgets the holes that drop selects.
func (x *holeSet) remove(drop func(*HoleError) bool) { x.list.Store(new(x.without(drop))) }

// Holes returns the known holes that end after the start of the log, in order. The caller must not modify
// them.
func (l *Log) Holes() []*HoleError {
	return l.holes.without(func(h *HoleError) bool { return h.Next <= l.LocalStart() })
}

// InHole reports whether offset o is in a known hole.
func (l *Log) InHole(o batch.Offset) bool { return l.HoleAt(o) != nil }

// HoleAt returns the known hole that holds offset o, or nil.
func (l *Log) HoleAt(o batch.Offset) *HoleError {
	if hole := l.holes.next(o); hole != nil && hole.First <= o {
		return hole
	}
	return nil
}

// WasDamagedAfter reports whether any hole that was found since the log was opened ends after offset o, even
// if it has been repaired.
func (l *Log) WasDamagedAfter(o batch.Offset) bool { return l.holes.highestEnd() > o }
