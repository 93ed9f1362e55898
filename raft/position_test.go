package raft

import (
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// storedJournal is what a durableJournal has committed. It outlasts the node.
type storedJournal struct {
	commands []string
	position []byte

	applies, commits int // since the latest start
	onCommit         func() error
}

type durableJournal struct {
	*journal
	stored *storedJournal
}

func (s *storedJournal) open(j *journal) DurableStateMachine {
	j.commands, s.applies, s.commits = slices.Clone(s.commands), 0, 0
	return durableJournal{j, s}
}

func (d durableJournal) Apply(index uint64, command []byte) ([]byte, error) {
	d.stored.applies++
	return d.journal.Apply(index, command)
}

func (d durableJournal) Commit(position []byte) error {
	if d.stored.onCommit != nil {
		if err := d.stored.onCommit(); err != nil {
			return err
		}
	}
	d.stored.commits++
	d.stored.commands, d.stored.position = slices.Clone(d.commands), position
	return nil
}

func (d durableJournal) StoredPosition() ([]byte, error) { return d.stored.position, nil }

func withDurableCluster(t *testing.T, size int, test func(*cluster)) {
	withCluster(t, size, func(c *cluster) {
		c.stored = map[int]*storedJournal{1: {}, 2: {}, 3: {}}
		test(c)
	})
}

func (c *cluster) expectWork(id, restores, applies int) {
	c.Helper()
	if r, a := c.states[id].restores, c.stored[id].applies; r != restores || a != applies {
		c.Errorf("member %d had %d Restores and %d Applies, want %d and %d", id, r, a, restores, applies)
	}
}

func TestDurableMachineRestartsWithoutAReplay(t *testing.T) {
	for _, snapshotBytes := range []int64{0, 1, 700} {
		withDurableCluster(t, 3, func(c *cluster) {
			c.config.SnapshotBytes = snapshotBytes
			c.startLedByOne()
			c.propose(1, numbered(30)...)
			// The long pauses add snapshots that differ only by an election.
			for _, pause := range []time.Duration{time.Second, 10 * time.Second, 10 * time.Second} {
				time.Sleep(pause)
				c.stop(2, 3, 1)
				c.config.SnapshotInterval = 5 * time.Second
				c.start(1, 2, 3)
				for id, n := range c.nodes {
					if s := n.Status(); s.AppliedIndex < 30 {
						c.Errorf("after Open: %+v", s)
					}
					c.expect(id, numbered(30)...)
					c.expectWork(id, 0, 0)
				}
			}
		})
	}
}

func TestDurableMachineBehindItsLog(t *testing.T) {
	withDurableCluster(t, 1, func(c *cluster) {
		commands := numbered(9)
		var copies []storedJournal
		c.start(1)
		for i, command := range commands {
			if i == 5 {
				c.export(1)
			}
			synctest.Wait()
			copies = append(copies, *c.stored[1])
			c.propose(1, command)
		}
		for i := range copies {
			c.stop(1)
			c.stored[1] = &copies[i]
			c.start(1)
			c.expect(1, commands...)
			if i < 5 {
				c.expectWork(1, 1, 4)
			} else {
				c.expectWork(1, 0, 9-i)
			}
		}
	})
}

func TestDurableMachineOutlastsItsFolder(t *testing.T) {
	withDurableCluster(t, 3, func(c *cluster) {
		commands := numbered(20)
		c.startLedByOne()
		c.propose(1, commands[:5]...)
		c.export(1)
		c.propose(1, commands[5:15]...)
		c.expect(3, commands[:15]...)
		c.stop(3)
		c.propose(1, commands[15:]...)
		delete(c.disks, 3)
		c.config.SnapshotBytes = 1
		c.start(3)
		c.expect(3, commands...)
		c.expectWork(3, 0, 5)

		c.stop(3)
		c.stored[3] = &storedJournal{} // The snapshots that it has taken meanwhile must be right too.
		c.start(3)
		c.expect(3, commands...)
	})
}

// loseLogTail leaves member 1 with a machine that has commands which are in no log but the others'.
func (c *cluster) loseLogTail(commands []string) {
	c.startLedByOne()
	c.propose(1, "kept")
	time.Sleep(time.Second)
	older := c.disks[1].AfterPowerLoss(1)
	c.propose(1, commands...)
	c.read(1)
	c.stop(2, 3, 1)
	c.disks[1] = older
}

func TestDurableMachineAheadOfItsLog(t *testing.T) {
	withDurableCluster(t, 3, func(c *cluster) {
		c.loseLogTail([]string{"a", "b"})
		c.start(1, 2, 3)
		c.propose(1, "c")
		c.expect(1, "kept", "a", "b", "c")
		c.expectWork(1, 0, 1)
	})
}

func TestDurableMachineAheadOfItsCluster(t *testing.T) {
	for _, lost := range []int{1, 6, 30} {
		withDurableCluster(t, 3, func(c *cluster) {
			c.loseLogTail(numbered(lost))
			c.must(c.recover(1))
			for range 8 { // Each start makes the log longer.
				wantError(c, c.open(1), "which the cluster's log lacks")
			}
			c.stored[1] = &storedJournal{}
			c.start(1)
			c.propose(1, numbered(40)...)
			if lost > 1 { // Member 2 has applied some of the lost commands, whose indexes are in use again.
				delete(c.disks, 2)
				c.start(2)
				wantError(c, c.failureOf(2), "which the cluster's log lacks")
				c.expectWork(2, 0, 0)
			}
		})
	}
}

func TestDurableMachineOfAnotherCluster(t *testing.T) {
	withDurableCluster(t, 1, func(c *cluster) {
		c.start(1)
		c.propose(1, "old")
		c.read(1)
		c.stop(1)
		old := c.stored[1]
		delete(c.disks, 1)
		wantError(c, c.open(1), "the state machine has data of cluster", ErrWrongCluster)
		c.stored[1] = &storedJournal{}
		c.start(1)
		c.propose(1, "new")
		c.stop(1)
		c.stored[1] = old
		wantError(c, c.open(1), "the state machine has data of cluster", ErrWrongCluster)
		old.position = []byte("42")
		wantError(c, c.open(1), `"42" is not a position`)
	})
}

// leaveThreeBehind stops member 3, and trims the leader's log beyond the end of its log.
func (c *cluster) leaveThreeBehind() (commands []string) {
	commands = numbered(6)
	c.startLedByOne()
	c.propose(1, commands[0])
	c.expect(3, commands[0])
	c.stop(3)
	for _, command := range commands[1:] {
		c.export(1)
		c.propose(1, command)
	}
	return commands
}

func TestInterruptedRestoreIsRepeated(t *testing.T) {
	withDurableCluster(t, 3, func(c *cluster) {
		commands, broken := c.leaveThreeBehind(), errors.New("broken")
		c.template.onRestore = func(io.Reader) error { return broken }
		c.start(3)
		wantError(c, c.failureOf(3), "Restore", broken)
		c.template.onRestore = nil
		c.stored[3].onCommit = func() error { return broken }
		wantError(c, c.open(3), "Commit", broken)
		c.stored[3].onCommit = nil
		c.start(3)
		c.expect(3, commands...)
		c.expectWork(3, 1, 1)
	})
}

func TestWaitingBatchesShareACommit(t *testing.T) {
	withDurableCluster(t, 3, func(c *cluster) {
		for _, s := range c.stored {
			s.onCommit = func() error { time.Sleep(time.Second); return nil }
		}
		c.startLedByOne()
		var proposers sync.WaitGroup
		for _, command := range numbered(20) {
			proposers.Go(func() {
				if result, err := c.nodes[1].Propose(c.ctx(), []byte(command)); "command "+string(result) != command {
					c.Errorf("%s: got %s, %v", command, result, err)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		proposers.Wait()
		for id, s := range c.stored {
			c.expect(id, numbered(20)...)
			if s.commits != 2 || len(s.commands) != 20 {
				c.Errorf("member %d stored %d commands in %d commits", id, len(s.commands), s.commits)
			}
		}
	})
}

func FuzzParsePosition(f *testing.F) {
	const stored = "cluster 0a1b index 42 term 7"
	if p, err := parsePosition(stored); p != (position{"0a1b", 42, 7}) {
		f.Fatal(p, err)
	}
	f.Add(stored)
	f.Add(stored + " more")
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := parsePosition(text); err == nil && (p.String() != text || p.cluster == "") {
			t.Errorf("%q was read as %v", text, p)
		}
	})
}
