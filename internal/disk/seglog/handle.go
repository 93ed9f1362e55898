package seglog

import (
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// FileBudget limits how many files the logs keep open between uses. Beyond the limit, a file is opened for
// each use, until Dir.Checkpoint has closed idle files. Several directories may share a budget. A nil budget
// has no limit.
type FileBudget struct {
	held   atomic.Int64
	excess atomic.Int64 // the files that are open for one use
	limit  func() int64
}

// NewFileBudget returns a budget of limit() files. The budget calls limit whenever a file is to be kept open,
// so the limit may change.
func NewFileBudget(limit func() int64) *FileBudget { return &FileBudget{limit: limit} }

// Held returns how many files are kept open.
func (b *FileBudget) Held() int64 { return b.held.Load() }

// reserve counts one more open file and returns true, unless that would exceed the limit.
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

// maxExcessFiles bounds the files beyond the budget that replies may hold open while clients read them.
const maxExcessFiles = 256

// overdrawn reports whether more files are open beyond the budget than readers may hold.
func (b *FileBudget) overdrawn() bool {
	return b != nil && b.excess.Load() > min(max(b.limit()/16, 8), maxExcessFiles)
}

// handle is a reference-counted open file. The last release closes it.
type handle struct {
	vfs.File
	refs    atomic.Int32
	budget  *FileBudget // the budget that the file counts against, or nil
	exceeds *FileBudget // the budget that had no room for the file, or nil
}

// tryHold adds a reference, unless the last release has already closed the file.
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
		// An error from Close is ignored: writes and syncs have already reported their own errors.
		_ = h.Close()
		h.budget.release()
		if h.exceeds != nil {
			h.exceeds.excess.Add(-1)
		}
	}
}

// fileSlot holds a file that is opened on first use and closed when it is idle.
type fileSlot struct {
	mu sync.Mutex
	h  *handle // the open file, on which the slot holds one reference, or nil
	// overBudget is the latest handle that was not kept open because the budget was exhausted. The slot holds no
	// reference on it. While a reader still uses that handle, acquire returns it again, so that several slow
	// readers of one file need only one descriptor.
	overBudget *handle
	used       bool // The file was acquired since the last closeIfIdle.
}

// acquire returns the file, and calls open if it is not open. The caller releases it.
func (s *fileSlot) acquire(budget *FileBudget, open func() (vfs.File, error)) (*handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = true
	if s.h == nil {
		if s.overBudget != nil && s.overBudget.tryHold() {
			return s.overBudget, nil
		}
		f, err := open()
		if err != nil {
			return nil, err
		}
		return s.adopt(budget, f), nil
	}
	h := s.h
	if b := h.budget; b != nil && b.held.Load() > b.limit() {
		// The budget has shrunk. The caller takes over the slot's reference, so its release closes the file.
		s.h, s.overBudget = nil, h
	} else {
		h.refs.Add(1)
	}
	return h, nil
}

// adopt wraps f in a handle, which the caller releases. The slot must be empty, and keeps the handle if the
// budget allows.
func (s *fileSlot) adopt(budget *FileBudget, f vfs.File) *handle {
	h := &handle{File: f}
	h.refs.Store(1)
	if budget.reserve() {
		h.refs.Add(1)
		h.budget, s.h, s.overBudget = budget, h, nil
	} else {
		budget.excess.Add(1)
		h.exceeds, s.overBudget = budget, h
	}
	return h
}

// close gives up the slot's reference, so the file closes when its last user releases it. A later acquire
// opens it again.
func (s *fileSlot) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overBudget = nil
	if s.h != nil {
		s.h.release()
		s.h = nil
	}
}

// closeIfIdle releases the slot's reference if the file was not acquired since the previous call. It reports
// whether the file was idle.
func (s *fileSlot) closeIfIdle() bool {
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
