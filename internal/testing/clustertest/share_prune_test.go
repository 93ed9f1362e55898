//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/share"
)

func TestShareStateSurvivesAPowerLossAfterPruning(t *testing.T) {
	t.Parallel()
	t.Run("leader", func(t *testing.T) { checkPowerLossAfterPruning(t, false) })
	t.Run("followers", func(t *testing.T) { checkPowerLossAfterPruning(t, true) })
}

func checkPowerLossAfterPruning(t *testing.T, wipeLeader bool) {
	config := Config{Controllers: 1, Brokers: 4, Properties: []string{
		"share.coordinator.state.topic.prune.interval.ms=1000",
		"share.coordinator.cold.partition.snapshot.interval.ms=61000",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		s := newShareConsumer(t, c)
		s.process(0, share.AckAccept)
		s.awaitLag(3)
		time.Sleep(30 * time.Second)
		leader := c.Leader(shareStateTopic, 0)
		logStart := func() int64 {
			o, err := leader.listOffset(t.Context(), shareStateTopic, 0, -2)
			c.must(err)
			return o
		}
		for first, began := logStart(), time.Now(); logStart() == first; time.Sleep(100 * time.Millisecond) {
			if time.Since(began) > 10*time.Minute {
				t.Fatal("nothing was pruned")
			}
		}
		time.Sleep(600 * time.Millisecond) // The followers learn the new start.
		c.PowerOff(LoseUnsynced, c.Nodes...)
		if wipeLeader {
			leader.Wipe()
		}
		c.Start()
		s.awaitLag(3)
	})
}
