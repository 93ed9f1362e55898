package seglog

import "sync/atomic"

// logState says whether a log accepts changes.
type logState uint8

const (
	// logOpen is the state of a log from the moment that it is opened, even before it is loaded.
	logOpen logState = iota
	// logFailed follows a failed sync. It is unknown what is durable, so the log can only be read, closed or
	// deleted.
	logFailed
	// logClosed follows Close, a deletion or a replacement. It is final.
	logClosed
)

// lifecycle is what decides whether a log may change now. Log.prepareForFlush acts on it.
//
// Invariant: the state never returns to an earlier one, and a loaded log stays loaded.
//
// Log.mu guards it, except that isLoaded needs no lock.
type lifecycle struct {
	// loaded is set once the log's files have been read, or at once for a log that has none.
	loaded atomic.Bool
	state  logState
	// syncErr is the error of the latest failed sync, or nil. It outlasts the change to logClosed.
	syncErr error
	// unfinished holds the file operations of a change that is made in memory, but has failed halfway on
	// disk. They must succeed before any other change. It is nil if there is no such change.
	unfinished func() error
}

func (c *lifecycle) isLoaded() bool { return c.loaded.Load() }

func (c *lifecycle) markLoaded() { c.loaded.Store(true) }

// isOpen reports whether the log is neither closed nor stopped by a failed sync.
func (c *lifecycle) isOpen() bool { return c.state == logOpen }

func (c *lifecycle) isClosed() bool { return c.state == logClosed }

func (c *lifecycle) close() { c.state = logClosed }

// fail stops the log after a failed sync.
func (c *lifecycle) fail(err error) {
	c.syncErr = err
	if c.state == logOpen {
		c.state = logFailed
	}
}

// failure returns the error of the sync that has stopped the log, or nil.
func (c *lifecycle) failure() error { return c.syncErr }

// attempt runs the file operations of a change, and keeps them as the unfinished change if they fail.
func (c *lifecycle) attempt(change func() error) error {
	c.unfinished = change
	err := change()
	if err == nil {
		c.unfinished = nil
	}
	return err
}

// leaveUnfinished records file operations that must succeed before the next change.
func (c *lifecycle) leaveUnfinished(change func() error) { c.unfinished = change }

// unfinishedChange returns the file operations that must succeed before the next change, or nil.
func (c *lifecycle) unfinishedChange() func() error { return c.unfinished }
