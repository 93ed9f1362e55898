package mirror

import "testing"

// Each case copies offsets 0 to 2 of 12 for the first time, and then meets a gap from 6 to 8.
func TestCursorPassesAGapOnlyWithAProof(t *testing.T) {
	restart := func(_ *modelLog, c *Cursor) { *c = *NewCursor(c.Position(), c.Retention, 0, false) }
	slow := func(l *modelLog, _ *Cursor) { l.nowMs += 2 * hourMs }
	for name, test := range map[string]struct {
		event     func(*modelLog, *Cursor)
		purgedEnd *int64
		proven    bool
	}{
		"watched":                       {event: func(l *modelLog, _ *Cursor) { l.nowMs += hourMs / 2 }, proven: true},
		"same leader again":             {event: func(l *modelLog, c *Cursor) { c.OnLeader(0, l.nowMs) }, proven: true},
		"new leader":                    {event: func(l *modelLog, c *Cursor) { l.epoch++; c.OnLeader(1, l.nowMs) }},
		"retention briefly lowered":     {event: func(l *modelLog, c *Cursor) { c.OnSettings(Retention{Compacted: true}, l.nowMs) }},
		"settings unseen for a minute":  {event: func(l *modelLog, c *Cursor) { l.nowMs += 60_000; c.OnSettings(c.Retention, l.nowMs) }},
		"restart":                       {event: restart},
		"restart, purged below the gap": {event: restart, purgedEnd: new(int64(6)), proven: true},
		"restart, purged in the gap":    {event: restart, purgedEnd: new(int64(7))},
		"slow":                          {event: slow},
		"slow, nothing purged":          {event: slow, purgedEnd: new(int64), proven: true},
	} {
		for _, audited := range []bool{false, true} {
			l := newModelLog(3, 3, 3, 3)
			l.purgedEnd = test.purgedEnd
			l.compactAway(2)
			c := NewCursor(Position{}, compactedHourly, 0, false)
			l.fetch(c, 1)
			l.nowMs += 1000
			test.event(l, c)
			c.Audited = audited
			cause, _ := l.drain(c)
			c.OnAudited(8) // This audit began too early.
			stopped, unverified := cause == CauseCompacted, c.Position().Unverified == 9
			if stopped != (!test.proven && !audited) || unverified != (!test.proven && audited) {
				t.Errorf("%s, audited %v: cause %q at %+v", name, audited, cause, c.Position())
			}
			c.OnAudited(9)
			if c.Position().Unverified != 0 {
				t.Errorf("%s: the audit does not count", name)
			}
		}
	}
}

func TestFirstCopyNeedsNoExtraRequestsEvenAfterWaiting(t *testing.T) {
	l := newModelLog(3, 3, 3)
	l.compactAway(1)
	c := NewCursor(Position{}, compactedHourly, 0, false)
	c.OnLeader(0, l.nowMs)
	c.OnBounds(Bounds{LogEnd: l.end, EpochEnd: -1}, l.nowMs)
	l.nowMs += 60_000
	l.fetch(c, 1)
	if c.NeedsPurgedEnd(l.nowMs) || !c.NeedsSettings() {
		t.Error("the watch broke before the first fetch")
	}
	if HasGaps(l.response(0, 1).Batches, 0) || !HasGaps(l.response(0, 2).Batches, 0) {
		t.Error("HasGaps is wrong")
	}
}

func TestPendingAuditLetsNoLaggingCopyPassAGap(t *testing.T) {
	l := newModelLog(3, 3, 3, 3)
	l.compactAway(2)
	c := NewCursor(Position{}, compactedHourly, 0, false)
	l.fetch(c, 1)
	saved := c.Position()
	saved.Unverified = 2
	l.nowMs += 2 * hourMs
	c = NewCursor(saved, compactedHourly, saved.Offset, false)
	c.Audited = true
	cause, _ := l.drain(c)
	if cause != CauseCompacted || c.Position().Offset > 6 {
		t.Errorf("cause %q at %+v, want a stop before the gap", cause, c.Position())
	}
}

func TestLaggingFirstCopyStopsBeforeAGapOnlyIfItMayBeComplete(t *testing.T) {
	for mayBeComplete, want := range map[bool]Cause{true: CauseCompacted, false: ""} {
		l := newModelLog(3, 3, 3, 3)
		l.compactAway(2)
		c := NewCursor(Position{CaughtUpMs: l.nowMs}, compactedHourly, 3, false)
		c.FirstCopy, c.MayBeComplete, c.Audited = true, mayBeComplete, true
		l.nowMs += 2 * hourMs
		cause, _ := l.drain(c)
		if passed := c.Position().Offset > 6; cause != want || passed == mayBeComplete {
			t.Errorf("may be complete %v: cause %q at %+v, want %q, and the gap passed only without a stop",
				mayBeComplete, cause, c.Position(), want)
		}
	}
}

func TestFirstCopyFromBeforeKafka31IsAlwaysAudited(t *testing.T) {
	for _, audited := range []bool{true, false} {
		l := newModelLog(3, 3, 3)
		l.before31 = true
		c := NewCursor(Position{}, compactedHourly, 0, false)
		c.Audited = audited
		l.fetch(c, 1)
		l.compactAway(1)
		if cause, _ := l.drain(c); cause != "" || c.Position().Unverified != 6 {
			t.Errorf("audited %v: cause %q at %+v", audited, cause, c.Position())
		}
	}
}
