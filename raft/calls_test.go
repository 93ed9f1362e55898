package raft

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestCommandSizes(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.config.SegmentBytes = 1000
		c.startLedByOne()
		largest := strings.Repeat("x", MaxCommandSize)
		c.propose(1, "", largest)
		c.propose(2, "", largest)
		wantError(c, c.tryPropose(2, largest+"x"), "1048577 bytes", ErrNotApplied, ErrTooLarge)
		c.stop(1, 2, 3)
		c.start(2, 3)
		c.expect(3, "", largest, "", largest)
	})
}

func TestOversizedResult(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.template.onApply = func(b []byte) ([]byte, error) { return make([]byte, MaxCommandSize+len(b)), nil }
		c.startLedByOne()
		for id := 1; id <= 2; id++ {
			wantError(c, c.tryPropose(id, "x"), "result is too large", ErrOutcomeUnknown, ErrTooLarge)
			c.propose(id, "")
		}
	})
}

func TestOutcomesOnAnIsolatedLeader(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		c.net.Isolate(host(1))
		_, err := c.nodes[1].Propose(c.within(100*time.Millisecond), []byte("appended"))
		wantError(c, err, "in the leader's log", ErrOutcomeUnknown, context.DeadlineExceeded)
		_, err = c.nodes[1].Propose(c.within(100*time.Millisecond), []byte("queued"))
		wantError(c, err, "still queued", ErrNotApplied, context.DeadlineExceeded)
		c.net.Heal()
		c.propose(1, "next")
		c.expect(2, "appended", "next")

		c.net.Isolate(host(1))
		wantError(c, c.tryPropose(1, "lost"), "deposed", ErrOutcomeUnknown)
		wantError(c, c.tryPropose(1, "refused"), "no leader", ErrNotApplied, context.DeadlineExceeded)
		c.net.Heal()
		c.expect(1, "appended", "next")
	})
}

func TestForwardedCommandIsNotRepeated(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		c.net.Block(host(1), host(2))
		time.AfterFunc(100*time.Millisecond, func() {
			c.net.Reset(host(1), host(2))
			c.net.Heal()
		})
		wantError(c, c.tryPropose(2, "once"), "no answer", ErrOutcomeUnknown)
		c.expect(2, "once")
	})
}

func TestDeposedLeaderServesNoStaleRead(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.start(2, 3)
		c.config.ElectionTimeout = time.Minute // as if its clock ran slow
		c.start(1)
		c.must(c.nodes[2].TransferLeadership(c.ctx(), 1))
		c.net.Isolate(host(1))
		time.Sleep(10 * time.Second)
		c.propose(2, "new")
		err := c.nodes[1].Read(c.ctx(), func() { c.Error("the read ran") })
		wantError(c, err, "not confirmed", context.DeadlineExceeded)
		if s := c.nodes[1].Status(); s.Leader != 1 {
			c.Fatalf("the test needs member 1 to believe that it leads: %+v", s)
		}
		c.net.Heal()
		c.expect(1, "new")
	})
}

func TestUseAfterClose(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		c.net.Isolate(host(1))
		n, ctx := c.nodes[1], c.ctx()
		time.AfterFunc(100*time.Millisecond, func() { n.Close() })
		wantError(c, c.tryPropose(1, "in flight"), "closed", ErrOutcomeUnknown, ErrClosed)
		c.stop(1, 1)
		c.must(n.Err())
		for _, err := range []error{
			c.tryPropose(1, "x"), n.AddVoter(ctx, member(4)), n.RemoveVoter(ctx, 2), n.TransferLeadership(ctx, 2),
		} {
			wantError(c, err, "closed", ErrNotApplied, ErrClosed)
		}
		wantError(c, n.Read(ctx, nil), "closed", ErrClosed)
		if s := n.Status(); s.Leader != 0 {
			c.Errorf("a closed node reports a leader: %+v", s)
		}
	})
}

func TestFailingApplyStopsTheNode(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		broken := errors.New("broken")
		c.template.onApply = func([]byte) ([]byte, error) { return nil, broken }
		c.start(1)
		wantError(c, c.tryPropose(1, "x"), "Apply at index", ErrOutcomeUnknown, ErrClosed, broken)
		wantError(c, c.failureOf(1), "Apply", broken)
		c.template.onApply = nil
		c.start(1)
		c.expect(1, "x")
	})
}

func TestFailingSyncStopsTheNode(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.start(1)
		c.faults[1].Fail(vfstest.OpSync, ".log", 1, vfstest.Fault{Err: syscall.EIO})
		wantError(c, c.tryPropose(1, "x"), "sync", ErrOutcomeUnknown, ErrClosed, syscall.EIO)
	})
}

func TestStuckApplyKeepsVotingInBoundedMemory(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.start(1, 2)
		stuck, applied := c.within(5*time.Second), 0
		c.template.onApply = func([]byte) ([]byte, error) {
			<-stuck.Done()
			applied++
			return nil, nil
		}
		c.start(3)
		c.must(c.nodes[1].TransferLeadership(c.ctx(), 1))
		c.stop(2)
		for range 10 {
			c.propose(1, strings.Repeat("x", MaxCommandSize))
		}
		a := c.nodes[3].applier
		a.mu.Lock()
		queued := a.bytes
		a.mu.Unlock()
		if s := c.nodes[3].Status(); queued > maxBacklogBytes+MaxCommandSize || s.CommitIndex < s.AppliedIndex+9 {
			c.Errorf("%d bytes are queued; %+v", queued, s)
		}
		if c.read(3); applied != 10 {
			c.Errorf("a read saw %d of 10 commands", applied)
		}
	})
}

func TestCallersWaitForRoom(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		ctx := c.ctx()
		var callers sync.WaitGroup
		for i := range 3 * maxForwarded {
			callers.Go(func() {
				if _, err := c.nodes[2].Propose(ctx, fmt.Append(nil, i)); err != nil {
					c.Error(err)
				}
			})
		}
		for range maxEngineCalls + 100 {
			callers.Go(func() {
				if err := c.nodes[1].Read(ctx, nil); err != nil {
					c.Error(err)
				}
			})
		}
		callers.Wait()
		if n := len(c.read(3)); n != 3*maxForwarded {
			c.Errorf("%d commands were applied", n)
		}
	})
}
