package controller_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

func newTwoBrokers(t *testing.T) *fixture {
	f := newFixture(t)
	f.heartbeat(1, f.register(1, 1), false)
	f.heartbeat(2, f.register(2, 2), false)
	return f
}

// advance lets time pass, with regular heartbeats of the live brokers.
func (f *fixture) advance(d time.Duration, live ...int32) {
	const step = 4 * time.Second         // The controller would treat a longer gap as a pause of its own.
	for i := 0; i < 3 && d > step; i++ { // Three steps are enough for a session to expire.
		d -= step
		f.advance(step, live...)
	}
	f.now = f.now.Add(d)
	for _, id := range live {
		f.heartbeat(id, f.c.Image().Broker(meta.NodeID(id)).Epoch, false)
	}
	f.c.Tick(f.now, f)
	f.commit()
}

// isrRequest proposes an ISR for every partition that leader leads.
func (f *fixture) isrRequest(leader meta.NodeID, isr ...meta.NodeID) *kmsg.AlterPartitionRequest {
	img := f.c.Image()
	req := &kmsg.AlterPartitionRequest{BrokerID: int32(leader), BrokerEpoch: img.Broker(leader).Epoch}
	var members []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR
	for _, id := range isr {
		members = append(members, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{
			BrokerID: int32(id), BrokerEpoch: img.Broker(id).Epoch,
		})
	}
	for t := range img.Topics() {
		topic := kmsg.AlterPartitionRequestTopic{TopicID: t.ID}
		for n, p := range t.Partitions {
			if p.Leader == leader {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionRequestTopicPartition{
					Partition: int32(n), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
					NewEpochISR: members,
				})
			}
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

func (f *fixture) wantLeaderships(id meta.NodeID, want int) {
	f.t.Helper()
	got := 0
	for t := range f.c.Image().Topics() {
		for _, p := range t.Partitions {
			if p.Leader == id {
				got++
			}
		}
	}
	if got != want {
		f.t.Fatalf("broker %d leads %d partitions, want %d", id, got, want)
	}
}

func (f *fixture) setConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	do[kmsg.Response](f, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	})
}

func TestFenceAndRebalance30000Partitions(t *testing.T) {
	f := newTwoBrokers(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		f.createTopic(name, 7500, 2)
	}
	f.advance(8*time.Second, 1)
	first := len(f.batches)
	f.logged.Reset()
	f.advance(2*time.Second, 1)
	f.wantLeaderships(1, 30000)
	records := 0
	for _, b := range f.batches[first:] {
		if records += len(b.Records); len(b.Records) > 10000 {
			t.Errorf("a batch of %d records", len(b.Records))
		}
	}
	if lines := strings.Count(f.logged.String(), "\n"); records != 30001 || lines > 100 {
		t.Errorf("fencing wrote %d records and %d log lines", records, lines)
	}
	f.advance(time.Second, 1, 2)
	do[kmsg.Response](f, f.isrRequest(1, 1, 2))
	f.advance(time.Second, 1, 2)
	f.wantLeaderships(2, 0)
	f.advance(5*time.Minute, 1, 2)
	f.wantLeaderships(2, 1000)
	for range 15 {
		f.advance(10 * time.Millisecond)
	}
	f.wantLeaderships(2, 15000)
}

func TestEnablingUncleanElectionElectsAtOnce(t *testing.T) {
	f := newTwoBrokers(t)
	f.createTopic("t", 2, 2)
	do[kmsg.Response](f, f.isrRequest(2, 2))
	f.advance(10*time.Second, 1)
	f.wantLeaderships(meta.NoNode, 1)
	f.setConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
	f.advance(0)
	f.wantLeaderships(1, 2)
	if !strings.Contains(f.logged.String(), `level=WARN msg="unclean leader election`) {
		t.Errorf("no warning in:\n%s", &f.logged)
	}
}

func TestAlterPartitionNamesAPartitionTwice(t *testing.T) {
	f := newTwoBrokers(t)
	f.createTopic("t", 2, 2)
	req := f.isrRequest(1, 1)
	req.Topics = append(req.Topics, req.Topics[0])
	resp := do[*kmsg.AlterPartitionResponse](f, req)
	first, second := resp.Topics[0].Partitions[0], resp.Topics[1].Partitions[0]
	epoch := f.c.Image().Topic("t").Partitions[first.Partition].PartitionEpoch
	if first.ErrorCode != 0 || first.PartitionEpoch != epoch || second.ErrorCode != int16(kerr.InvalidRequest) {
		t.Errorf("partition epoch %d after %+v and %+v", epoch, first, second)
	}
}

func TestChangesAreLogged(t *testing.T) {
	f := newTwoBrokers(t)
	f.createTopic("t", 2, 2)
	f.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
	f.setConfig(kmsg.ConfigResourceTypeBroker, "1", "ssl.key.password", "hunter2")
	f.advance(10*time.Second, 1)
	do[kmsg.Response](f, &kmsg.DeleteTopicsRequest{TimeoutMillis: 1, TopicNames: []string{"t"}})
	for _, want := range []string{
		`"broker registered" broker=2`, `"created topic" topic=t`, `topic=t set="[retention.ms=1]"`,
		`broker=1 set=[ssl.key.password] `, `"broker fenced" broker=2`, `"leader changed" topic=t`,
		`"ISR changed" topic=t`, `"deleted topic" topic=t`,
	} {
		if !strings.Contains(f.logged.String(), want) {
			t.Errorf("%s is not in:\n%s", want, &f.logged)
		}
	}
}
