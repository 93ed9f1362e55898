package health

import (
	"iter"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/mirrortag"
)

const (
	// maxMirrorSilence is the age at which a status shows that its tool no longer runs.
	maxMirrorSilence = mirrorlog.MaxHeartbeatInterval + 15*time.Second
	// maxMirrorDelay is how far a mirror may be behind. It excuses a failover in either cluster.
	maxMirrorDelay = 30 * time.Second
)

// Mirror is a topic that `kalda mirror` or `kalda restore` writes.
type Mirror struct {
	Topic   string
	ID      meta.UUID
	Setting mirrortag.Setting

	Status  *mirrorlog.Status // the tool's latest; nil if none was found
	Age     time.Duration     // of Status
	Unknown bool              // Status is nil because reading it has failed.
}

// MirrorsIn returns those of an image's topics that are mirrors, without their status.
func MirrorsIn(img *meta.Image, topics iter.Seq[*meta.Topic]) (mirrors []*Mirror) {
	for t := range topics {
		if setting := img.Mirror(t.Name); setting.State != mirrortag.None {
			mirrors = append(mirrors, &Mirror{Topic: t.Name, ID: t.ID, Setting: setting})
		}
	}
	return mirrors
}

// MirrorState is the one thing to know about a Mirror.
type MirrorState int8

// The states of a mirror.
const (
	StateCurrent MirrorState = iota
	StateUnknown
	StateFirstCopy // It has never caught up.
	StateBehind
	StateFailing // Its records or its groups' positions are behind, and the tool retries after an error.
	StateNotRunning
	StatePromoting
	StateRestoring
	StateStopped // Some partition would differ from its source.
)

// NeedsStatus reports whether State depends on the tool's status. A promotion and a restore write none.
func (m *Mirror) NeedsStatus() bool {
	return !m.Setting.Source.Restore && m.Setting.State != mirrortag.Sealed
}

// State judges the mirror. A stop outranks a dead tool, because a restart does not end it.
func (m *Mirror) State() MirrorState {
	switch {
	case m.Setting.Source.Restore:
		return StateRestoring
	case m.Setting.State == mirrortag.Sealed:
		return StatePromoting
	case m.Unknown:
		return StateUnknown
	case m.Status != nil && m.Status.Stopped > 0:
		return StateStopped
	case m.Status == nil || m.Age > maxMirrorSilence:
		return StateNotRunning
	}
	delay, hasCaughtUp := m.Delay()
	hasRecords := hasCaughtUp && delay <= maxMirrorDelay
	hasGroups := m.Status.Time.Sub(m.Status.Groups) <= maxMirrorDelay
	switch {
	case m.Status.Problem != "" && !(hasRecords && hasGroups):
		return StateFailing
	case hasRecords:
		return StateCurrent
	case hasCaughtUp:
		return StateBehind
	}
	return StateFirstCopy
}

// Delay returns how far the mirror was behind when the tool wrote its status.
func (m *Mirror) Delay() (delay time.Duration, hasCaughtUp bool) {
	if m.Status == nil || m.Status.CaughtUp.IsZero() {
		return 0, false
	}
	return max(0, m.Status.Time.Sub(m.Status.CaughtUp)), true
}
