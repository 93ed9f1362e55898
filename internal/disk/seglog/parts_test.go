package seglog

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

func TestCheckpointDoesNotConfirmAStartThatWasForgottenMeanwhile(t *testing.T) {
	var s logStart
	s.foundSegments(10)
	s.raise(20)
	for round := range 3 { // The later rounds begin with a start that is forgotten already.
		seen := s.durableOffset()
		s.forgetDurable()
		s.confirmDurable(seen, 20)
		if s.isDurable() {
			t.Fatalf("round %d: isDurable() = true after an outdated checkpoint; want false", round)
		}
	}
	s.confirmDurable(s.durableOffset(), 20)
	if !s.isDurable() {
		t.Error("isDurable() = false after a current checkpoint; want true")
	}
}

func TestPinnedLeaderStartStaysUntilALeaderRaisesIt(t *testing.T) {
	var s logStart
	check := func(step string, local, leader batch.Offset) {
		t.Helper()
		if s.localOffset() != local || s.leaderOffset() != leader {
			t.Errorf("after %s: the local and the leader's start are %d and %d; want %d and %d",
				step, s.localOffset(), s.leaderOffset(), local, leader)
		}
	}
	s.foundSegments(10)
	s.pin()
	s.raiseLocal(30)
	check("local retention", 30, 10)
	s.raise(20)
	check("raise(20)", 30, 20)
	s.raise(15)
	check("raise(15)", 30, 20)
	s.raise(30)
	s.raiseLocal(40)
	check("raise(30) and local retention", 40, 40)
}

func TestClosedLogStaysClosedAfterAFailedSync(t *testing.T) {
	var c lifecycle
	c.fail(ErrSync)
	if c.state != logFailed {
		t.Errorf("the state after fail() is %d; want logFailed", c.state)
	}
	c.close()
	c.fail(ErrSync)
	if !c.isClosed() || !errors.Is(c.failure(), ErrSync) {
		t.Errorf("isClosed() = %t, failure() = %v; want true and ErrSync", c.isClosed(), c.failure())
	}
}

func TestJournalEntryDoesNotAdvancePastATruncation(t *testing.T) {
	var j journalLink
	from := &syncPoint{end: 10, marker: &journalMarker{}}
	j.flushed(from)
	j.stop(5)
	j.advance(from, &syncPoint{end: 20, marker: from.marker})
	if p := j.syncPoint(); p.end != 5 || p.marker != nil {
		t.Errorf("syncPoint() = %+v; want the end 5, and no marker", p)
	}
}

func TestSnapshotStaysListedUntilItsFileIsGone(t *testing.T) {
	var x producerSnapshots
	for _, o := range []batch.Offset{30, 10, 20} {
		x.add(o)
	}
	err := x.removeIf(func(batch.Offset) bool { return true }, func(o batch.Offset) error {
		if o == 20 {
			return syscall.EIO
		}
		return nil
	})
	if want := []batch.Offset{20, 30}; !errors.Is(err, syscall.EIO) || !slices.Equal(x.all(), want) {
		t.Errorf("removeIf() = %v, and left %v; want EIO and %v", err, x.all(), want)
	}
}
