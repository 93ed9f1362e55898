package health

import (
	"iter"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
)

const (
	// MaxMirrorSilence is the age at which a status shows that its tool no longer runs.
	MaxMirrorSilence = mirrorlog.MaxHeartbeatInterval + 15*time.Second
	// maxMirrorDelay is how far a mirror may be behind. It excuses a failover in either cluster.
	maxMirrorDelay = 30 * time.Second
	// mirrorStartTime excuses the errors of a mirror whose topics and coordinators are still being created.
	mirrorStartTime = 10 * time.Second
)

// Mirror is a topic that `kalda mirror` or `kalda restore` writes. Without a Setting, it is one that a
// running mirror selects and does not copy.
type Mirror struct {
	Topic   string
	ID      meta.UUID
	Setting tags.MirrorSetting

	Status  *mirrorlog.Status // the tool's latest; nil if none was found
	Age     time.Duration     // of Status
	Unknown bool              // Status is nil because reading it has failed.
}

// MirrorsIn returns those of an image's topics that are mirrors, without their status.
func MirrorsIn(img *meta.Image, topics iter.Seq[*meta.Topic]) (mirrors []*Mirror) {
	for t := range topics {
		if setting := img.Mirror(t.Name); setting.State != tags.NoMirror {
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
	StateOmitted // It is refused, or was made writable while the source is in use.
)

// NeedsStatus reports whether State depends on the tool's status. A promotion and a restore write none.
func (m *Mirror) NeedsStatus() bool {
	return !m.Setting.Source.Restore && m.Setting.State != tags.MirrorSealed
}

// State judges the mirror. A stop outranks a dead tool, because a restart does not end it.
func (m *Mirror) State() MirrorState {
	switch {
	case m.Setting.Source.Restore:
		return StateRestoring
	case m.Setting.State == tags.MirrorSealed:
		return StatePromoting
	case m.Unknown:
		return StateUnknown
	case m.Status != nil && m.Status.Stopped > 0:
		return StateStopped
	case m.Status == nil || m.Age > MaxMirrorSilence:
		return StateNotRunning
	}
	isStarting := m.Status.Time.Sub(m.Status.Started) < mirrorStartTime
	delay, hasCaughtUp := m.Delay()
	hasRecords := hasCaughtUp && delay <= maxMirrorDelay
	hasGroups := m.Status.Time.Sub(m.Status.Groups) <= maxMirrorDelay
	switch {
	case m.Status.Omission.IsRetried():
		return StateFailing
	case m.Status.Omission != "":
		return StateOmitted
	case m.Status.Problem != "" && !isStarting && !(hasRecords && hasGroups):
		return StateFailing
	case hasRecords:
		return StateCurrent
	case hasCaughtUp:
		return StateBehind
	}
	return StateFirstCopy
}

// NotCopied returns why a topic with a Status is not being copied, or "". It decides the exit code of `kalda
// mirror status`. A mirror that is behind still copies, and a run with --once is meant to end.
func (m *Mirror) NotCopied() string {
	switch m.State() {
	case StatePromoting:
		return "its promotion is unfinished"
	case StateStopped:
		return m.Status.Cause
	case StateFailing, StateOmitted:
		return m.Status.Problem
	case StateNotRunning:
		if m.Status.Omission != "" {
			return m.Status.Problem
		}
		if !m.Status.Started.IsZero() {
			return "its mirror is no longer running"
		}
	case StateCurrent, StateUnknown, StateFirstCopy, StateBehind, StateRestoring:
	}
	return ""
}

// Delay returns how far the mirror was behind when the tool wrote its status.
func (m *Mirror) Delay() (delay time.Duration, hasCaughtUp bool) {
	if m.Status == nil || m.Status.CaughtUp.IsZero() {
		return 0, false
	}
	return max(0, m.Status.Time.Sub(m.Status.CaughtUp)), true
}
