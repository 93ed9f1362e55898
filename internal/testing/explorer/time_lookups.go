package explorer

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const lookupsPerStep = 8

func (c *client) lookUp(s Step) error {
	n := c.target(s, s.Text("topic"))
	if n == nil {
		return kerr.LeaderNotAvailable
	}
	return c.lookUpTimes(n, s.Text("topic"))
}

// lookUpTimes asks a replica for the offsets at and just after the times of its records. Since retention and
// compaction go on, it judges the answers by the records that the replica serves both before and afterwards.
func (c *client) lookUpTimes(n *clustertest.Node, topic string) error {
	server := n.Server()
	before, err := c.readLog(n, topic, false, 1<<20)
	if err != nil || len(before.entries) == 0 {
		return err
	}
	answers := map[int64]int64{} // by time
	for range lookupsPerStep {
		at := before.entries[c.random.IntN(len(before.entries))].timestamp + c.random.Int64N(2)
		answers[at], err = c.listOffset(n, topic, at)
		if err != nil {
			return err
		}
	}
	after, err := c.readLog(n, topic, false, 1<<20)
	if err != nil || n.Server() != server {
		return err
	}
	c.history.count(timeLookedUp)
	before.entries = slices.DeleteFunc(before.entries, func(e entry) bool {
		return !slices.Contains(after.entries, e)
	})
	before.start = min(before.start, after.start)
	for at, offset := range answers {
		if err := checkLookup(before, at, offset); err != nil {
			c.history.report(lookupWrong, "%s finds offset %d of %s for time %d: %v", n.Host, offset, topic, at, err)
		}
	}
	return nil
}

// checkLookup checks that an offset, or -1 for none, is the first with a timestamp of at least the given one.
func checkLookup(log replicaLog, at, offset int64) error {
	if offset >= 0 && offset < log.start {
		return fmt.Errorf("the log starts at %d", log.start)
	}
	for _, e := range log.entries {
		skipped := e.timestamp >= at && (offset < 0 || e.offset < offset)
		tooEarly := e.timestamp < at && e.offset == offset
		if skipped || tooEarly {
			return fmt.Errorf("offset %d has time %d", e.offset, e.timestamp)
		}
	}
	return nil
}

// checkLookups looks times up on every replica, if the schedule does so anywhere.
func (r *run) checkLookups() {
	if !slices.ContainsFunc(r.Steps, func(s Step) bool { return s[0] == "lookup" }) {
		return
	}
	for _, topic := range r.userTopics() {
		for _, n := range r.replicas(topic) {
			err := r.repeatUntilDone(func(c *client) error { return c.lookUpTimes(n, topic) }, r.brokers())
			if err != nil {
				r.history.report(noProgress, "looking up times of %s on %s: %v", topic, n.Host, err)
			}
		}
	}
}
