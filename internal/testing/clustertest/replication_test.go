package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// threeBrokers has brokers 2, 3 and 4, so that faults of brokers leave the quorum alone.
var threeBrokers = Config{Controllers: 1, Brokers: 3}

// produceOnce sends one value for partition 0 of topic t to one node, without retries.
func produceOnce(t *testing.T, n *Node, acks int16, value string) kerr.Code {
	t.Helper()
	records, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{Value: []byte(value)}})
	req := &kmsg.ProduceRequest{Acks: acks, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", TopicID: idOfTopic(t, n, "t"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}
	resp, err := req.RequestWith(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return kerr.Code(resp.Topics[0].Partitions[0].ErrorCode)
}

func idOfTopic(t *testing.T, n *Node, topic string) [16]byte {
	t.Helper()
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Topics[0].TopicID
}

func awaitLeader(c *Cluster, id int32) Partition {
	return c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID == id })
}

func TestAcknowledgedRecordsSurviveTheLeader(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Cluster, *Node){
		"stopped":    func(_ *Cluster, n *Node) { n.Stop() },
		"killed":     func(_ *Cluster, n *Node) { n.Kill() },
		"wiped":      func(_ *Cluster, n *Node) { n.Wipe() },
		"power loss": func(c *Cluster, n *Node) { c.PowerOff(LoseUnsynced, n) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
				c.CreateTopic("t", 1, 3, "min.insync.replicas=2")
				for _, value := range []string{"a", "b", "c"} {
					c.Produce("t", 0, value)
					leader := c.Leader("t", 0)
					end(c, leader)
					leader.Start()
					c.AwaitConverged("t", 0)
				}
				wantValues(t, c.Consume("t", 0), "a", "b", "c")
			})
		})
	}
}

func TestIsolatedLeaderCommitsNothingAndTruncates(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "a")
		c.Isolate(c.Node(2))
		awaitLeader(c, 3)
		for range 2 { // also after it has tried to shrink the ISR
			if code := produceOnce(t, c.Node(2), -1, "lost"); code != kerr.RequestTimedOut && code != kerr.NotLeaderOrFollower {
				t.Fatalf("the isolated leader answered %v", code)
			}
			time.Sleep(time.Minute)
		}
		if code := produceOnce(t, c.Node(3), -1, "b"); code != kerr.None {
			t.Fatal(code)
		}
		c.Net.Heal()
		c.AwaitConverged("t", 0)
		time.Sleep(5 * time.Minute) // leader.imbalance.check.interval.seconds
		awaitLeader(c, 2)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}
