package raft

import (
	"slices"
	"testing"
	"time"
)

func TestWatchLeadership(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.start(1)
		n, events := c.nodes[1], make(chan Leadership, 100)
		go func() {
			defer close(events)
			for l := range n.WatchLeadership(c.Context()) {
				events <- l
			}
		}()
		last := <-events
		expect := func(leader int) {
			c.Helper()
			time.Sleep(5 * time.Second)
			for len(events) > 0 {
				l := <-events
				if l == last || l.Term < last.Term {
					c.Errorf("%+v follows %+v", l, last)
				}
				last = l
			}
			if want := (Leadership{leader, n.Status().Term, leader == 1}); last != want {
				c.Errorf("got %+v, want %+v", last, want)
			}
		}
		expect(0)
		c.start(2, 3)
		for _, id := range []int{1, 2, 3, 1} {
			c.must(n.TransferLeadership(c.ctx(), id))
			expect(id)
		}
		c.net.Isolate(host(1))
		expect(0)
		c.net.Heal()
		c.must(n.TransferLeadership(c.ctx(), 1))
		expect(1)
		if got := slices.Collect(n.WatchLeadership(c.ctx())); !slices.Equal(got, []Leadership{last}) {
			c.Errorf("a second watcher got %+v", got)
		}
		c.stop(1)
		expect(0)
		if l, open := <-events; open {
			c.Errorf("after Close: %+v", l)
		}
	})
}

func TestLeadingWaitsForTheStateMachine(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.template.delay = time.Second
		c.start(1)
		c.propose(1, numbered(5)...)
		c.stop(1)
		c.start(1)
		applied := 0
		for l := range c.nodes[1].WatchLeadership(c.ctx()) {
			if l.Leading {
				applied = len(c.states[1].commands)
				break
			}
		}
		if applied != 5 {
			c.Errorf("the node was leading with %d of 5 commands", applied)
		}
	})
}
