//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
)

// Another transactional id keeps committing offsets while it is being fenced.
func TestFencedProducerAbortsNoOtherTransaction(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{"group.coordinator.append.linger.ms=20"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		for _, topic := range []string{txnStateTopic, offsetsTopic, "t"} {
			c.CreateTopicOn(topic, []int32{1})
		}
		start := &kmsg.InitProducerIDRequest{
			TransactionalID: new("zombie"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
		}
		zombie := askLeader(c, txnStateTopic, start, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
		commit := kmsg.TxnOffsetCommitRequest{
			TransactionalID: "zombie", Group: "z", ProducerID: zombie.ProducerID, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{TopicID: idOfTopic(t, c.Node(1), "t"), Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)},
			},
		}
		p := newTxnProducer(t, c, true)
		var values []int64
		for value := range int64(10) {
			p.write(value)
			commit.ProducerEpoch = zombie.ProducerEpoch
			askLeader(c, offsetsTopic, new(commit),
				func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
			var requests sync.WaitGroup
			for _, req := range []kmsg.Request{new(*start), new(commit), new(commit), new(commit)} {
				requests.Go(func() { _, _ = c.Node(1).Request(t.Context(), req) })
			}
			p.end(true)
			requests.Wait()
			values = append(values, value)
			p.wantOutcome(values...)
			zombie = askLeader(c, txnStateTopic, start, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
		}
	})
}

func TestAbortRightAfterACommitIsNotFenced(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{3})
		c.CreateTopicOn(offsetsTopic, []int32{3})
		c.CreateTopicOn("t", []int32{5})
		p := newTxnProducer(t, c, true)
		p.write(1)
		c.Net.Partition("node3", "node5")
		p.end(true)
		resp, err := p.endRequest(false).RequestWith(t.Context(), c.Node(3))
		if c.must(err); kerr.Code(resp.ErrorCode) != kerr.ConcurrentTransactions {
			t.Errorf("while the commit's marker is under way: %v", kerr.Code(resp.ErrorCode))
		}
		c.Net.Heal()
		p.end(false)
		p.wantOutcome(1)
	})
}

// The topic is deleted and created again while the group has no coordinator.
func TestRecreatedTopicHasNoOldOffsets(t *testing.T) {
	t.Parallel()
	config := coordinatorCluster
	config.Properties = []string{"offsets.topic.replication.factor=1"} // or other brokers would get replicas
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{2})
		c.CreateTopicOn("t", []int32{5})
		commitOffset(c, "", -1, 7)
		c.Node(2).Stop()
		deleted, err := c.Admin().DeleteTopic(t.Context(), "t")
		c.must(errors.Join(err, deleted.Err))
		c.CreateTopicOn("t", []int32{5})
		c.Node(2).Start()
		wantCommitted(t, c, -1)
		byID := []kmsg.OffsetFetchRequestGroupTopic{{TopicID: idOfTopic(t, c.Node(2), "t"), Partitions: []int32{0}}}
		for _, topics := range [][]kmsg.OffsetFetchRequestGroupTopic{byID, nil} {
			req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1, Topics: topics}}}
			resp := askLeader(c, offsetsTopic, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.Groups[0].ErrorCode })
			if got := resp.Groups[0].Topics; len(got) != len(topics) || len(got) > 0 && got[0].Partitions[0].Offset != -1 {
				t.Errorf("asked for %+v, got %+v", topics, got)
			}
		}
		commitOffset(c, "", -1, 1)
		wantCommitted(t, c, 1)
	})
}

// The only consumer disconnects while the share coordinator is down, so its record's release is retried.
func TestLateReleaseUndoesNoAcknowledgement(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		s := newShareConsumer(t, c)
		fetch := &kmsg.ShareFetchRequest{
			GroupID: new("s"), MemberID: new("first"), MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: 1, ShareAcquireMode: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
		}
		first := peer.New(peer.Config{Addr: peer.FixedAddr(c.Node(5).Addr()), Network: c.Net.Host(ClientHost)})
		c.Eventually(func(ctx context.Context) error {
			resp, err := first.Call(ctx, fetch)
			if err == nil && len(resp.(*kmsg.ShareFetchResponse).Topics[0].Partitions[0].AcquiredRecords) == 0 {
				return fmt.Errorf("no records in %+v", resp)
			}
			return err
		})
		c.Node(2).Stop()
		c.Node(4).Stop() // Broker 5 coordinates, with too few replicas to write.
		first.Close()
		time.Sleep(1500 * time.Millisecond)
		c.Start(c.Node(2), c.Node(4))
		s.process(0, share.AckAccept)
		time.Sleep(time.Minute)
		s.process(1, share.AckAccept)
	})
}
