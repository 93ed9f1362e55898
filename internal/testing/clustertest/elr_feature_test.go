//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// setELRFeature enables or disables eligible leader replicas through node 5, which no test here stops.
func setELRFeature(t *testing.T, c *Cluster, enabled bool) {
	t.Helper()
	level, kind := int16(0), meta.SafeDowngrade
	if enabled {
		level, kind = 1, meta.UpgradeOnly
	}
	wantOutcome(t, c.Node(5).setFeature(meta.FeatureELR, level, kind), kerr.None)
	time.Sleep(time.Second)
}

func TestELR_AnOutdatedMemberIsDroppedWhenTheFeatureReturns(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Node(3).Stop()
		setELRFeature(t, c, false)
		setMinISR(c, "1", "t")
		c.Produce("t", 0, "b")
		setELRFeature(t, c, true)
		c.Node(2).Stop()
		c.Node(3).Start()
		time.Sleep(time.Minute)
		c.Start(c.Node(2), c.Node(4))
		wantLog(t, c, "a", "b")
	})
}

func TestELR_AnOutdatedLastLeaderIsDroppedWhenTheFeatureReturns(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.Node(2).Stop()
		setELRFeature(t, c, false)
		c.Start(c.Node(2), c.Node(3))
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		c.Produce("t", 0, "b")
		setELRFeature(t, c, true)
		c.Node(3).Kill()
		c.Node(3).Start()
		time.Sleep(time.Minute)
		awaitLeader(c, 3)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3)
		wantServedBy(t, c, c.Node(2), []string{"a", "b"})
	})
}

func TestELR_TheLastLeaderReturnsAfterTheFeatureChangedDuringAnOutage(t *testing.T) {
	t.Parallel()
	for name, enabledBefore := range map[string]bool{"enabled": false, "disabled and enabled": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3})
				if !enabledBefore {
					setELRFeature(t, c, false)
				}
				c.Node(3).Stop()
				c.Produce("t", 0, "a")
				c.Node(2).Kill()
				time.Sleep(20 * time.Second)
				setELRFeature(t, c, false)
				setELRFeature(t, c, true)
				c.Start(c.Node(2), c.Node(3))
				c.AwaitISR("t", 0, 2, 3)
				wantServedBy(t, c, c.Node(3), []string{"a"})
			})
		})
	}
}

// A leader that is still listed as the last known one takes that for an operator's order not to wait.
func TestELR_AWipedLeaderCatchesUpAfterTheFeatureWasDisabledDuringAnOutage(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.Node(2).Stop()
		setELRFeature(t, c, false)
		c.Node(2).Wipe()
		c.Node(2).Start()
		time.Sleep(time.Minute)
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		wantServedBy(t, c, c.Node(3), []string{"a"})
	})
}
