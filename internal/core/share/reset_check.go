package share

import (
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// pauseBeforeResetCheck is longer than the pauses of an active group, and shorter than a member's expiry.
const pauseBeforeResetCheck = 2 * time.Second

// ResetCheck decides when a leader compares its Partition with the share coordinator's state.
//
// Nobody tells the leader that an administrator has reset or deleted a group. That needs an empty group,
// whose Partition is normally dropped, but a consumer that hangs keeps its share session after it has expired
// from the group. So the first fetch after a pause waits for a ReadSummary.
type ResetCheck struct {
	fetchedAt, checkedAt time.Time
	pending              bool
	// Unless it was reset, the stored start is between the one that was confirmed when the check began, and the
	// highest that this leader has sent. A group that is created again can have the same state epoch.
	minStart, maxStart int64
}

// Pending reports whether fetches must wait for OnSummary.
func (c *ResetCheck) Pending() bool { return c.pending }

// OnFetch reports whether the caller must send a ReadSummary. p is nil while the state is being loaded.
func (c *ResetCheck) OnFetch(now, sessionOpenedAt time.Time, p *Partition) (ask bool) {
	if c.pending {
		return false
	}
	paused := min(now.Sub(c.fetchedAt), now.Sub(c.checkedAt)) >= pauseBeforeResetCheck
	// A member whose fetch did not wait for the answer is served when it returns, however late that is.
	returnsForAnswer := c.checkedAt.After(c.fetchedAt) && !sessionOpenedAt.After(c.checkedAt)
	if p == nil || !paused || returnsForAnswer {
		c.fetchedAt = now
		return false
	}
	c.pending, c.minStart = true, p.storedStart
	if p.storedStart == 0 && p.storedProgress == unknownProgress { // See MarkStartUnstored.
		c.minStart = -1
	}
	return true
}

// OnWrite notes a plan that is sent to the coordinator.
func (c *ResetCheck) OnWrite(plan *Plan) { c.maxStart = max(c.maxStart, plan.Start) }

// OnSummary ends a check, and reports whether the state was replaced. Without an answer, delivery goes on.
func (c *ResetCheck) OnSummary(now time.Time, out *Answer, stateEpoch int32) (replaced bool) {
	c.pending, c.checkedAt = false, now
	if out.Code != kerr.None {
		return false
	}
	start := out.State.StartOffset
	return out.State.StateEpoch != stateEpoch || start < c.minStart || start > max(c.minStart, c.maxStart)
}
