package backup

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// JudgeStandby says what a backup lacks because its topic is itself a copy, or "" if that copy is current.
// A copy that is only late is no fault. One that has never been complete, or that cannot go on, is.
func JudgeStandby(m *health.Mirror) (text string, isFault bool) {
	delay, hasCaughtUp := m.Delay()
	switch state := m.State(); {
	case state == health.StateCurrent:
		return "", false
	case state == health.StateRestoring:
		return "its own restore was unfinished, so it may lack records", true
	case state == health.StatePromoting:
		return "it was a standby whose promotion was unfinished, so it may lack groups' positions", false
	case state == health.StateUnknown:
		return "it was a standby, and may be stale: its mirror's status could not be read, which takes Read on __kalda_mirror", false
	case m.Status == nil:
		return "it was a standby, and may be stale: no mirror had reported on it", false
	case state == health.StateStopped:
		return fmt.Sprintf("it was a standby whose mirror had stopped: %q", m.Status.Cause), true
	case m.Status.Omission == mirrorlog.Incomplete && hasCaughtUp:
		return fmt.Sprintf("it was a standby whose mirror copied its records, but reported: %q", m.Status.Problem), false
	case m.Status.Omission != "":
		return fmt.Sprintf("it was a standby that its mirror did not copy: %q", m.Status.Problem), true
	case !hasCaughtUp:
		return fmt.Sprintf("it was a standby whose first copy lacked %d offsets", m.Status.Lag), true
	case state == health.StateFailing && !m.Status.Groups.IsZero():
		delay = max(delay, m.Status.Time.Sub(m.Status.Groups))
	}
	delay = (delay + m.Age).Round(time.Second)
	return fmt.Sprintf("it was a stale standby, whose mirror had last caught up %v before", delay), false
}
