package seglog

import (
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// FileBudget bounds the files that logs keep open between uses. Past it, a file is opened for each use until
// a checkpoint has closed idle ones. Several directories may share one. A nil budget has no bound.
type FileBudget struct {
	held  atomic.Int64
	limit func() int64
}

// NewFileBudget returns a budget that asks limit for its size whenever a file is to be kept open.
func NewFileBudget(limit func() int64) *FileBudget { return &FileBudget{limit: limit} }

// Held returns how many files are kept open.
func (b *FileBudget) Held() int64 { return b.held.Load() }

func (b *FileBudget) reserve() bool {
	if b == nil || b.held.Add(1) <= b.limit() {
		return true
	}
	b.release()
	return false
}

func (b *FileBudget) release() {
	if b != nil {
		b.held.Add(-1)
	}
}

// handle is an open file that closes when its last holder lets go.
type handle struct {
	vfs.File
	refs   atomic.Int32
	budget *FileBudget // that counts it, if any
}

// tryHold adds a holder, unless the last one has closed the file.
func (h *handle) tryHold() bool {
	for refs := h.refs.Load(); refs > 0; refs = h.refs.Load() {
		if h.refs.CompareAndSwap(refs, refs+1) {
			return true
		}
	}
	return false
}

func (h *handle) release() {
	if h.refs.Add(-1) == 0 {
		// Everything that matters was synced or reported before: there is nobody left to tell.
		_ = h.Close()
		h.budget.release()
	}
}

// slot holds a file that is opened when it is first needed and closed when it wasn't for a while.
type slot struct {
	mu sync.Mutex
	h  *handle
	// unkept is the latest handle that the budget had no room for. Its users share it while it is open, so
	// that slow readers of one file hold one descriptor.
	unkept *handle
	used   bool // since the last idle call
}

// acquire returns the file, opened if need be, for the caller to release.
func (s *slot) acquire(budget *FileBudget, open func() (vfs.File, error)) (*handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = true
	if s.h == nil {
		if s.unkept != nil && s.unkept.tryHold() {
			return s.unkept, nil
		}
		f, err := open()
		if err != nil {
			return nil, err
		}
		return s.adopt(budget, f), nil
	}
	h := s.h
	if b := h.budget; b != nil && b.held.Load() > b.limit() {
		// The budget has shrunk. The caller takes over the slot's hold, so the file closes after this use.
		s.h, s.unkept = nil, h
	} else {
		h.refs.Add(1)
	}
	return h, nil
}

// adopt returns a handle of f for the caller to release, and keeps it in the empty slot if the budget allows.
func (s *slot) adopt(budget *FileBudget, f vfs.File) *handle {
	h := &handle{File: f}
	h.refs.Store(1)
	if budget.reserve() {
		h.refs.Add(1)
		h.budget, s.h, s.unkept = budget, h, nil
	} else {
		s.unkept = h
	}
	return h
}

// drop closes the file once nobody uses it. The slot stays usable.
func (s *slot) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unkept = nil
	if s.h != nil {
		s.h.release()
		s.h = nil
	}
}

// idle drops a file that wasn't used since the last call, and says whether it was unused.
func (s *slot) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := s.used
	if s.h != nil && !used {
		s.h.release()
		s.h = nil
	}
	s.used = false
	return !used
}
