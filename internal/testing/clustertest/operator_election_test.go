package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// The manual promises that the operator's election loses nothing if only the power has failed. Node 5 lacks
// a, and starts first after the second cut, so unclean.leader.election.enable would lose that record.
func TestCatchUp_OperatorLosesNothingAfterAPowerLossThatToreAWrite(t *testing.T) {
	for name, secondCut := range map[string]bool{"one cut": false, "a second cut after the election": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
				elect := func() {
					_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
					c.must(err)
				}
				restartBrokersWith(c, syncEveryRecord)
				c.CreateTopicOn("t", []int32{2, 3, 4, 5}, "min.insync.replicas=2")
				c.Produce("t", 0, "first")
				c.Node(5).Stop()
				c.AwaitISR("t", 0, 2, 3, 4)
				c.Produce("t", 0, "a")
				last := addUncommittedTails(t, c)
				last.Kill()
				b, err := vfs.ReadFile(last.Disk, firstSegmentOfT)
				c.must(err)
				last.Disk = last.Disk.AfterPowerLoss(0)
				c.must(vfs.WriteFile(last.Disk, firstSegmentOfT, append(b, b[:30]...)))
				c.Start()
				awaitLogged(c, last, "partition waits for an operator")
				elect()
				if secondCut {
					c.PowerOff(LoseUnsynced, c.Nodes...)
					c.Start(c.Node(1), c.Node(5))
					time.Sleep(time.Minute)
					c.Start()
					time.Sleep(time.Minute)
					elect()
				}
				c.AwaitISR("t", 0, 2, 3, 4, 5)
				c.Produce("t", 0, "b")
				c.AwaitConverged("t", 0)
				if got, want := c.Consume("t", 0), []string{"first", "a", "y", "b"}; !slices.Equal(got, want) {
					t.Errorf("records = %q, want %q", got, want)
				}
			})
		})
	}
}
