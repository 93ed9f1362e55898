//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// Broker 4 has a PrepareCommit that broker 2 lacks, and leads for a while. Then broker 2 leads and aborts.
func TestUnreplicatedCommitDecisionWritesNoMarkers(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{3, 4, 2})
		c.CreateTopicOn(offsetsTopic, []int32{5})
		c.CreateTopicOn("t", []int32{5})
		p := newTxnProducer(t, c, true)
		p.write(1)
		c.Net.Partition("node2", "node3")
		c.Net.Partition("node2", "node4")
		if resp, err := p.endRequest(true).RequestWith(t.Context(), c.Node(3)); err != nil || resp.ErrorCode == 0 {
			t.Fatalf("a commit that cannot be replicated: %+v, %v", resp, err)
		}
		c.PowerOff(LoseUnsynced, c.Node(3))
		if leader := c.Leader(txnStateTopic, 0); leader.ID != 4 {
			t.Fatalf("broker %d took over", leader.ID)
		}
		time.Sleep(3 * time.Second)
		c.PowerOff(LoseUnsynced, c.Node(4))
		p.end(false)
		p.write(2)
		p.end(true)
		p.wantOutcome(2)
	})
}

func TestRemoteCoordinatorRefusesAWrite(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		refused := func(p *txnProducer, want kerr.Code) {
			t.Helper()
			resp := askLeader(c, "t", p.produceRequest(1), func(*kmsg.ProduceResponse) int16 { return 0 })
			if got := kerr.Code(resp.Topics[0].Partitions[0].ErrorCode); got != want {
				t.Errorf("produce: %v, want %v", got, want)
			}
		}
		fenced := newTxnProducer(t, c, true)
		p := newTxnProducer(t, c, false)
		time.Sleep(time.Second) // until every broker knows t
		refused(fenced, kerr.InvalidProducerEpoch)
		refused(p, kerr.TransactionAbortable) // It has not added the partition.
		c.PowerOff(LoseUnsynced, c.Node(3))
		refused(p, kerr.NotEnoughReplicas)
	})
}

// The next transaction's first batch reaches the leader before the previous transaction's marker.
func TestNextTransactionOvertakesTheMarker(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{3})
		c.CreateTopicOn(offsetsTopic, []int32{3})
		c.CreateTopicOn("t", []int32{5})
		p := newTxnProducer(t, c, true)
		p.write(1)
		c.Net.Partition("node3", "node5")
		p.end(true)
		time.AfterFunc(50*time.Millisecond, c.Net.Heal)
		resp := askLeader(c, "t", p.produceRequest(2), func(*kmsg.ProduceResponse) int16 { return 0 })
		if code := kerr.Code(resp.Topics[0].Partitions[0].ErrorCode); code != kerr.None {
			t.Fatal(code)
		}
	})
}

// The transaction log goes back to an open transaction, while t-0 has seen later epochs of its producer.
func TestTransactionalIDRecoversFromAShortenedLog(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{3, 4}, "unclean.leader.election.enable=true")
		c.CreateTopicOn(offsetsTopic, []int32{5})
		c.CreateTopicOn("t", []int32{5})
		old := newTxnProducer(t, c, true)
		old.write(1)
		c.Node(4).Stop()
		old.end(true)
		old.write(2)
		old.end(true)
		old.write(3)
		c.Node(3).Kill()
		c.Node(4).Start()
		p := newTxnProducer(t, c, true)
		p.write(4)
		p.end(true)
		p.wantOutcome(1, 2, 4)
	})
}
