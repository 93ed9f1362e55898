package logdirs

import (
	"fmt"
	"time"
)

// A move must not take the space that the destination's own logs need. It copies until only some headroom is
// left. It then gives back all that it has taken, and starts again once the whole log fits. The first attempt
// does not ask for that much, because a file system that compresses needs less than the log's size.

// checkSpace returns errNoSpace if the destination has no room for the move's next step. It makes no check
// where cleanerSpaceCheck makes none. The caller holds mu.
func (m *move) checkSpace() error {
	total, usable := m.to.watchedFS.Space(m.to.path)
	if usable <= 0 || m.caughtUp.Load() {
		return nil
	}
	size, err := m.p.Log().Size()
	if err != nil {
		return err
	}
	needed, err := m.future.RemainingBytes()
	if err != nil {
		return err
	}
	if m.shortages == 0 {
		needed = min(needed, moveChunkBytes)
	}
	needed += min(total/32, maxHeadroom, size) // A small log can still move to a disk that is nearly full.
	if usable < needed && m.to.disk.PurgeDeletedNow() {
		_, usable = m.to.watchedFS.Space(m.to.path)
	}
	if usable < needed {
		return fmt.Errorf("%w for a log of %d bytes", errNoSpace, size)
	}
	return nil
}

// waitForSpace empties the future log, and returns the pause before the next attempt. The pause grows,
// because under a quota only a failed write shows that the log still does not fit. The caller holds mu.
func (m *move) waitForSpace(cause error) time.Duration {
	s := m.set
	s.log.Warn("a move to another log directory waits for disk space", "partition", m.p.String(),
		"to", m.to.path, "error", cause)
	if err := m.future.ReleaseSpace(); err != nil {
		s.log.Error("cannot empty the future log of a move", "partition", m.p.String(), "error", err)
	}
	if m.caughtUp.Swap(false) { // The controller was told that the replica is in the destination.
		s.ScheduleAssignmentReport()
	}
	m.shortages++
	return retryPause(moveRetryDelay, m.shortages)
}
