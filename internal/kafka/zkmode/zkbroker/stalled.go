package zkbroker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// A change that waits for a stalled log directory keeps the broker from applying all later ones. It would go
// on serving partitions that have other leaders. So it leaves the cluster until the disk answers, as a broker
// in KRaft mode lets itself be fenced. The only broker keeps serving, since nobody can take its place.

// maxStalledWait is how long a change may wait once a directory counts as stalled.
const maxStalledWait = 5 * time.Second

// leaveIfStalled closes the listeners and ends the session if the view waits for a stalled directory. It
// returns false if ctx ends first.
func (m *Member) leaveIfStalled(ctx context.Context, s Store) bool {
	for clock.Sleep(ctx.Done(), checkInterval) {
		if m.isViewStalled(ctx) && m.Connected() && m.knowsOtherBrokers() {
			m.log.Error("refusing connections until the disk works again: this broker cannot follow the metadata, and ends its ZooKeeper session")
			m.parts.Suspend()
			s.Close()
			return true
		}
	}
	return false
}

func (m *Member) isViewStalled(ctx context.Context) bool {
	dirs := m.parts.Broker.LogDirs()
	if !dirs.AnyStalled() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxStalledWait)
	defer cancel()
	return errors.Is(m.awaitView(ctx), context.DeadlineExceeded) && dirs.AnyStalled()
}

// awaitView waits until the changes that are being applied have ended.
func (m *Member) awaitView(ctx context.Context) error {
	return m.viewLock.with(ctx, func() error { return nil })
}

func (m *Member) knowsOtherBrokers() bool {
	for b := range m.parts.Broker.Image().Brokers() {
		if b.ID != m.id && b.Active() {
			return true
		}
	}
	return false
}

// resumeListeners ends a suspension. That precedes the registration, because the controller's requests
// arrive through the listeners.
func (m *Member) resumeListeners() error {
	if !m.suspended {
		return nil
	}
	if err := m.parts.Resume(); err != nil {
		return fmt.Errorf("the disk works again, but the listeners cannot be opened: %w", err)
	}
	m.suspended = false
	m.log.Info("accepting connections again")
	return nil
}
