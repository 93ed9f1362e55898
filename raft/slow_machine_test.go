package raft

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"
)

func TestLeadershipStaysWhileAllMembersReplay(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		c.propose(1, numbered(15)...)
		c.stop(1, 2, 3)
		c.template.delay = time.Second
		c.start(1, 2, 3)
		time.Sleep(5 * time.Second)
		term := c.nodes[1].Status().Term
		c.propose(1, "x")
		if s := c.nodes[1].Status(); s.Term != term {
			c.Errorf("term %d became %d", term, s.Term)
		}
	})
}

func TestMemberReplicatesDuringRestore(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		commands := numbered(400)
		c.config.SnapshotBytes = 1000
		c.startLedByOne()
		c.stop(3)
		c.propose(1, commands[:100]...)
		c.template.onRestore = func(io.Reader) error {
			time.Sleep(time.Minute)
			return nil
		}
		c.start(3)
		for i := 100; i < 300; i += 100 { // Two more snapshots arrive, of which only the last is needed.
			time.Sleep(3 * time.Second)
			c.net.Isolate(host(3))
			c.propose(1, commands[i:i+100]...)
			c.net.Heal()
		}
		time.Sleep(3 * time.Second)
		c.stop(2)
		c.propose(1, commands[300:]...)
		time.Sleep(2 * time.Minute)
		c.expect(3, commands...)
		if n := c.states[3].restores; n != 2 {
			c.Errorf("Restore was called %d times", n)
		}
	})
}

func TestSlowApplyReturnsItsResultAfterAHandOver(t *testing.T) {
	for _, handOver := range []func(*cluster) error{
		func(c *cluster) error { return c.nodes[1].TransferLeadership(c.ctx(), 3) },
		func(c *cluster) error { return c.nodes[1].RemoveVoter(c.ctx(), 1) },
	} {
		withCluster(t, 3, func(c *cluster) {
			c.template.delay = 5 * time.Second
			c.startLedByOne()
			result := make(chan error, 1)
			go func() { result <- c.tryPropose(2, "x") }()
			time.Sleep(time.Second)
			c.must(handOver(c))
			c.must(<-result)
			c.expect(3, "x")
		})
	}
}

func TestReadGivesUpDuringALaterApply(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.template.delay = 5 * time.Second
		c.start(1)
		var callers sync.WaitGroup
		defer callers.Wait()
		callers.Go(func() { c.tryPropose(1, "x") })
		time.Sleep(time.Second)
		read := func() { c.Error("the read ran") }
		c.nodes[1].applier.view(c.within(time.Second), read) // as if the command had come after the read
		wantError(c, c.nodes[1].Read(c.within(time.Second), read), "catch up", context.DeadlineExceeded)
	})
}
