package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/broker/fetch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// replicatedTopic creates a topic that this node leads and broker 2, with epoch 8, follows.
func (f *fixture) replicatedTopic(name string) {
	f.apply(&record.RegisterBroker{BrokerID: 2, BrokerEpoch: 8}, &record.Topic{Name: name, TopicID: topicID(name)},
		&record.Partition{
			TopicID: topicID(name), Replicas: []record.NodeID{1, 2}, ISR: []record.NodeID{1, 2}, Leader: 1,
			Directories: []record.UUID{{}, {}},
		})
}

func TestFetchOfAnEarlierIncarnationCommitsNothing(t *testing.T) {
	f := start(t)
	f.replicatedTopic("t")
	c := f.dial()
	roundTrip[*kmsg.ProduceResponse](c, produceTo("t", 0, 1, records(2)), 9)
	for _, want := range []struct {
		brokerEpoch int64
		code        kerr.Code
		hw          batch.Offset
	}{{7, kerr.NotLeaderOrFollower, 0}, {8, kerr.None, 2}} {
		req := fetchFrom("t", 0, 2)
		req.ReplicaState.ID, req.ReplicaState.Epoch = 2, want.brokerEpoch
		code := kerr.Code(roundTrip[*kmsg.FetchResponse](c, req, 15).Topics[0].Partitions[0].ErrorCode)
		if hw := f.Partition("t", 0).HW(); code != want.code || hw != want.hw {
			t.Errorf("%v and high watermark %d, want %+v", code, hw, want)
		}
	}
}

func TestIdlePartitionLeavesAFollowersFetchesUntilItChanges(t *testing.T) {
	f := start(t)
	f.replicatedTopic("t")
	follower, req := f.dial(), fetchFrom("t", 0, 0)
	req.ReplicaID, req.SessionEpoch = 2, 0
	for range 3 * fetch.SuspendAfterResponses {
		req.SessionID = roundTrip[*kmsg.FetchResponse](follower, req, 13).SessionID
		req.Topics = nil
		req.SessionEpoch++
	}
	if n := f.metrics.FetchPartitions.Load(); n != fetch.SuspendAfterResponses+1 {
		t.Errorf("the idle partition was read %d times", n)
	}
	req.MaxWaitMillis = 600_000
	follower.send(req, 13)
	roundTrip[*kmsg.ProduceResponse](f.dial(), produceTo("t", 0, 1, records(2)), 9)
	resp := kmsg.FetchResponse{Version: 13}
	if err := resp.ReadFrom(follower.readBody(true)); err != nil || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
		t.Fatalf("the follower's Fetch = %+v, %v; want the new records", resp, err)
	}
}

func TestAbortedStartKeepsThePreviousBrokerEpoch(t *testing.T) {
	for want, end := range map[int64]func(*fixture){7: (*fixture).stop, -1: (*fixture).crash} {
		f := start(t)
		f.replicatedTopic("t")
		end(f)
		os.Remove(filepath.Join(f.dirs[0], ".kalda_boot")) // The machine restarted.
		f.run(func(c *Config) { c.Incarnation = meta.UUID{1} })
		if f.Partition("t", 0).IsLeader() {
			t.Error("a run that has not registered leads on the previous run's metadata")
		}
		f.stop()
		f.run()
		if got := f.PreviousEpoch(); got != want {
			t.Errorf("previous broker epoch %d, want %d", got, want)
		}
	}
}

type leadershipLog struct {
	Groups
	events []string
}

func (l *leadershipLog) Lead(_, epoch int32, _ partition.Leadership) {
	l.events = append(l.events, fmt.Sprint("lead ", epoch))
}

func (l *leadershipLog) Resign(_, epoch int32) {
	l.events = append(l.events, fmt.Sprint("resign ", epoch))
}

func (l *leadershipLog) Close() { l.events = append(l.events, "close") }

func TestStopClosesTheCoordinators(t *testing.T) {
	groups := new(leadershipLog)
	f := start(t, func(c *Config) { c.Groups = groups })
	f.stop()
	defer f.run() // for the fixture's own stop
	if !slices.Equal(groups.events, []string{"close"}) {
		t.Error(groups.events)
	}
}

func TestCoordinatorResignsWhenItsPartitionIsReassigned(t *testing.T) {
	groups := new(leadershipLog)
	f := start(t, func(c *Config) { c.Groups = groups })
	f.replicatedTopic(offsetsTopic)
	away := leaderChange(offsetsTopic, 2, 2).(*record.PartitionChange)
	away.Replicas, away.Directories = []record.NodeID{2}, []record.UUID{{}}
	f.apply(away)
	if !slices.Equal(groups.events, []string{"lead 0", "resign 0"}) || f.Partition(offsetsTopic, 0) != nil {
		t.Error(groups.events)
	}
}
