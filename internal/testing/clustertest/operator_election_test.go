//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

func forceElection(c *Cluster) {
	_, err := c.Admin().ElectLeaders(c.t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
	c.must(err)
}

// The manual promises that the operator's election loses nothing if only the power has failed. Node 5 lacks
// a, and starts first after the second cut, so unclean.leader.election.enable would lose that record.
func TestCatchUp_OperatorLosesNothingAfterAPowerLossThatToreAWrite(t *testing.T) {
	t.Parallel()
	for name, secondCut := range map[string]bool{"one cut": false, "a second cut after the election": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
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
				forceElection(c)
				if secondCut {
					c.PowerOff(LoseUnsynced, c.Nodes...)
					c.Start(c.Node(1), c.Node(5))
					time.Sleep(time.Minute)
					c.Start()
					time.Sleep(time.Minute)
					forceElection(c)
				}
				c.AwaitISR("t", 0, 2, 3, 4, 5)
				c.Produce("t", 0, "b")
				c.AwaitConverged("t", 0)
				wantValues(t, c.Consume("t", 0), "first", "a", "y", "b")
			})
		})
	}
}

// Node 2 keeps unreplicated records of a transaction that node 3 aborts. The marker is then deleted, so node
// 4 starts over with an empty log, and has no epoch with which to reject those records.
func TestCatchUp_OperatorDoesNotReviveAbortedRecords(t *testing.T) {
	t.Parallel()
	properties := []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}
	Run(t, Config{Controllers: 1, Brokers: 4, Properties: properties}, func(t *testing.T, c *Cluster) {
		restartBrokersWith(c, syncEveryRecord)
		c.CreateTopicOn(txnStateTopic, []int32{5}, "min.insync.replicas=1")
		c.CreateTopicOn(offsetsTopic, []int32{5}, "min.insync.replicas=1")
		c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=1")
		last := c.Node(4)
		last.Stop()
		c.AwaitISR("t", 0, 2, 3)
		p := newTxnProducer(t, c, true)
		p.write(1)
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		for value := int64(2); value <= 4; value++ {
			req := p.produceRequest(value)
			req.TimeoutMillis = 500
			askLeader(c, "t", req, func(r *kmsg.ProduceResponse) int16 {
				return r.Topics[0].Partitions[0].ErrorCode - int16(kerr.RequestTimedOut) // the expected answer
			})
			p.sequence++
		}
		c.Node(2).Kill()
		awaitLeader(c, 3)
		c.Net.Heal()
		p.end(false)
		time.Sleep(10 * time.Second)
		_, err := c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
		c.must(err)
		last.Start()
		c.AwaitISR("t", 0, 3, 4)
		c.Node(3).Stop()
		awaitLeader(c, 4)
		time.Sleep(time.Minute)

		c.PowerOff(LoseUnsynced, c.Node(1), last, c.Node(5))
		c.must(last.Disk.Remove("/data/.kalda_absent")) // Otherwise it would lead without the others.
		c.Start(c.Node(1), last)
		time.Sleep(10 * time.Second)
		c.PowerOff(LoseUnsynced, c.Node(1), last)
		c.Start()
		awaitLogged(c, last, "partition waits for an operator")
		forceElection(c)
		c.AwaitISR("t", 0, 2, 3, 4)
		c.Produce("t", 0, "b")
		p = newTxnProducer(t, c, true)
		p.write(9)
		p.end(true)
		time.Sleep(10 * time.Second)
		wantValues(t, c.Consume("t", 0), "b", "9")
	})
}
