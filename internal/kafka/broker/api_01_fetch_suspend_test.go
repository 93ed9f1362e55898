package broker

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/fetch"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/testing/long"
)

// largeSession is a number of partitions at which a session suspends them at once.
const largeSession = fetch.SmallSession + 4

// sessionClient fetches the topic "t" in a session, as a consumer or as a follower.
type sessionClient struct {
	conn      *rawConn
	req       *kmsg.FetchRequest // the next request, without its partitions
	positions []kmsg.FetchRequestTopicPartition
	changed   []int32 // the partitions that the next request names
}

func (f *fixture) sessionClient(replicaID int32, partitions int) *sessionClient {
	c := &sessionClient{conn: f.dial(), req: fetchFrom("t", 0, 0)}
	c.req.ReplicaID, c.req.SessionEpoch = replicaID, 0
	for n := range int32(partitions) {
		c.positions = append(c.positions, fetchFrom("t", n, 0).Topics[0].Partitions[0])
	}
	c.nameAll()
	return c
}

// nameAll makes the next request name all partitions, so that none of them is skipped.
func (c *sessionClient) nameAll() {
	c.changed = nil
	for n := range c.positions {
		c.changed = append(c.changed, int32(n))
	}
}

func (c *sessionClient) send() {
	topic := &c.req.Topics[0]
	topic.Partitions = nil
	for _, n := range c.changed {
		topic.Partitions = append(topic.Partitions, c.positions[n])
	}
	c.conn.send(c.req, 13)
	c.changed, c.req.ForgottenTopics = nil, nil
}

// receive returns the partitions of the next response, and moves past their records.
func (c *sessionClient) receive() (answers []kmsg.FetchResponseTopicPartition) {
	c.conn.t.Helper()
	resp := kmsg.FetchResponse{Version: 13}
	if err := resp.ReadFrom(c.conn.readBody(true)); err != nil || resp.ErrorCode != 0 {
		c.conn.t.Fatalf("error code %d, %v", resp.ErrorCode, err)
	}
	c.req.SessionID = resp.SessionID
	c.req.SessionEpoch++
	for _, topic := range resp.Topics {
		answers = append(answers, topic.Partitions...)
	}
	for _, a := range answers {
		for v, rest, err := batch.Next(a.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
			c.seek(a.Partition, v.LastOffset()+1)
		}
	}
	return answers
}

func (c *sessionClient) seek(n int32, offset batch.Offset) {
	c.positions[n].FetchOffset = int64(offset)
	c.changed = append(c.changed, n)
}

func (c *sessionClient) fetch() []kmsg.FetchResponseTopicPartition {
	c.conn.t.Helper()
	c.send()
	return c.receive()
}

// fetchUntilIdle fetches often enough for a session to suspend the partitions that have not changed since.
func (c *sessionClient) fetchUntilIdle() {
	for range 3 {
		c.fetch()
	}
}

// wideReplicatedTopic creates the topic "t", which this node leads and broker 2 follows.
func (f *fixture) wideReplicatedTopic(partitions int) {
	all := []record.Metadata{
		&record.RegisterBroker{BrokerID: 2, BrokerEpoch: 8, Rack: new("b")},
		&record.Topic{Name: "t", TopicID: topicID("t")},
	}
	for n := range int32(partitions) {
		all = append(all, &record.Partition{
			PartitionID: n, TopicID: topicID("t"), Replicas: []record.NodeID{1, 2}, ISR: []record.NodeID{1, 2},
			Leader: 1, Directories: []record.UUID{{}, {}},
		})
	}
	f.apply(all...)
}

func (f *fixture) appendTo(n int32, b []byte) {
	var wakeups partition.Notifications
	f.Partition("t", n).AppendClient(b, partition.AppendOptions{NowMs: time.Now().UnixMilli()}, &wakeups)
	wakeups.Resume()
}

func (f *fixture) awaitParkedFetch() {
	f.t.Helper()
	for i := 0; f.metrics.ParkedFetch.Load() == 0; i++ {
		if time.Sleep(time.Millisecond); i == 20_000 {
			f.t.Fatal("the fetch was not parked")
		}
	}
}

// watches counts the consumers' watches on the partitions of "t".
func (f *fixture) watches() (n int) {
	for p := range f.Host().Table().Partitions() {
		n += p.Waiters(partition.ReadUncommitted).Watches()
	}
	return n
}

// aclsFor returns ACLs that allow everything on all resources of the given types.
func aclsFor(resources ...acl.ResourceType) *acl.Index {
	index := new(acl.Index)
	for _, r := range resources {
		index.Add(meta.UUID{byte(r)}, acl.Binding{
			Pattern: acl.Pattern{Resource: r, Type: acl.Literal, Name: acl.Wildcard},
			Entry:   acl.Entry{Principal: "User:ANONYMOUS", Host: "*", Operation: acl.All, Permission: acl.Allow},
		})
	}
	return index
}

func allowEverything(c *Config) {
	c.Authorizer = authorizer.New(acl.Policy{}, c.Log)
	c.Authorizer.Update(aclsFor(acl.Topic, acl.Cluster))
}

func TestAFetchReadsOnlyThePartitionsThatChanged(t *testing.T) {
	const partitions, writes = 100, 20
	for name, replicaID := range map[string]int32{"consumer": -1, "follower": 2} {
		t.Run(name, func(t *testing.T) {
			f := start(t, allowEverything)
			if replicaID < 0 {
				f.topic("t", partitions)
			} else {
				f.wideReplicatedTopic(partitions)
			}
			c := f.sessionClient(replicaID, partitions)
			c.fetchUntilIdle()
			before := f.metrics.FetchPartitions.Load()
			for n := range int32(writes) {
				f.appendTo(n, records(1))
				if got := c.fetch(); !slices.ContainsFunc(got, hasRecords) {
					t.Fatalf("no records after the write to partition %d: %+v", n, got)
				}
			}
			c.fetchUntilIdle()
			// One read returns the record, and one finds that the client has it.
			if reads := f.metrics.FetchPartitions.Load() - before; reads != 2*writes {
				t.Errorf("%d reads of partitions for %d writes", reads, writes)
			}
		})
	}
}

func hasRecords(a kmsg.FetchResponseTopicPartition) bool { return len(a.RecordBatches) > 0 }

func TestSuspendedPartitionsWakeAParkedConsumer(t *testing.T) {
	size := len(records(1))
	for name, tc := range map[string]struct {
		change      func(*fixture)
		code        kerr.Code
		withRecords int
	}{
		"appends that add up to fetch.min.bytes": {func(f *fixture) {
			for _, n := range []int32{3, 5, 3} {
				f.appendTo(n, records(1))
			}
		}, kerr.None, 2},
		"another leader": {func(f *fixture) { f.apply(leaderChange("t", 2, 2)) }, kerr.NotLeaderOrFollower, 0},
		"a failed disk": {
			func(f *fixture) { f.LogDirs().Dirs()[0].TakeOffline(vfstest.ErrHalted) }, kerr.KafkaStorageError, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			f.topic("t", largeSession)
			c := f.sessionClient(-1, largeSession)
			c.fetchUntilIdle()
			c.req.MinBytes, c.req.MaxWaitMillis = int32(3*size), 600_000
			c.send()
			f.awaitParkedFetch()
			tc.change(f)
			got := c.receive()
			if len(got) == 0 || kerr.Code(got[0].ErrorCode) != tc.code ||
				tc.withRecords > 0 && len(got) != tc.withRecords {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestNoWakeUpIsLostWhileAConsumerSuspendsPartitions(t *testing.T) {
	f := start(t)
	f.topic("t", largeSession)
	c := f.sessionClient(-1, largeSession)
	c.req.MaxWaitMillis = 600_000
	for i := range int32(300) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			f.appendTo(i%2, records(1))
			f.appendTo(1-i%2, records(1))
		}()
		for c.positions[0].FetchOffset <= int64(i) || c.positions[1].FetchOffset <= int64(i) {
			c.fetch()
		}
		<-done
	}
}

func TestSessionsLeaveNoWatchesBehind(t *testing.T) {
	f := start(t)
	f.topic("t", largeSession)
	c := f.sessionClient(-1, largeSession)
	check := func(when string, want int) {
		t.Helper()
		if got := f.watches(); got != want {
			t.Errorf("%s: %d watches, want %d", when, got, want)
		}
	}
	c.fetchUntilIdle()
	c.nameAll()
	c.fetch()
	check("after a second suspension", largeSession)
	c.req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{TopicID: topicID("t"), Partitions: []int32{0}}}
	c.fetch()
	check("after a partition has left the session", largeSession-1)
	f.appendTo(1, records(1))
	check("after an append without a fetch", largeSession-2)
	c.req.SessionEpoch = replica.FinalEpoch
	c.fetch()
	check("after the end of the session", 0)
}

// TestSuspensionDoesNotChangeAnswers compares a consumer and a follower with twins that name all partitions
// in every request, so that the broker reads them all.
func TestSuspensionDoesNotChangeAnswers(t *testing.T) {
	long.Test(t)
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			f := start(t, allowEverything)
			f.state.Env.FollowerReads = seed%2 == 1
			f.wideReplicatedTopic(largeSession)
			var pairs [2][2]*sessionClient
			for i, id := range []int32{-1, 2} {
				pairs[i] = [2]*sessionClient{f.sessionClient(id, largeSession), f.sessionClient(id, largeSession)}
			}
			const steps = 600
			for step := range steps {
				pair := pairs[rng.IntN(2)]
				if step == steps-20 {
					f.apply(&record.RemoveTopic{TopicID: topicID("t")})
				} else if step < steps-20 {
					changePartition(f, rng)
					changeRequests(f, rng, pair)
				}
				pair[1].nameAll()
				if got, want := pair[0].fetch(), pair[1].fetch(); !reflect.DeepEqual(got, want) {
					t.Fatalf("step %d, replica id %d:\n got %+v\nwant %+v", step, pair[0].req.ReplicaID, got, want)
				}
			}
		})
	}
}

// changePartition makes a random change to one of the first partitions of "t", or to the ACLs.
func changePartition(f *fixture, rng *rand.Rand) {
	n := rng.Int32N(6)
	p := f.Partition("t", n)
	inTxn := func(m *batch.Meta) { m.ProducerID, m.ProducerEpoch, m.Transactional = 7, 0, true }
	change := record.NewPartitionChange()
	change.TopicID, change.PartitionID = topicID("t"), n
	switch k := rng.IntN(100); {
	case k < 25:
		f.appendTo(n, records(1+rng.IntN(3)))
	case k < 31:
		p.Leadership().AppendTxn(records(1, inTxn), replica.Trusted)
	case k < 39:
		m := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
		inTxn(&m)
		m.Control = true
		marker, _ := batch.Build(nil, m, []batch.Record{record.TxnMarker(rng.IntN(2) == 0, 0)})
		p.Leadership().AppendMarker(marker, 1)
	case k < 45:
		p.DeleteRecords(batch.Offset(rng.Int64N(int64(p.HW()) + 1)))
	case k < 48:
		change.Leader = 2
		f.apply(change)
	case k < 58 && p.Role().Following:
		change.ISR = [][]record.NodeID{{2}, {1, 2}}[rng.IntN(2)]
		f.apply(change)
	case k < 66:
		change.Leader, change.ISR = 1, []record.NodeID{1, 2}
		f.apply(change)
	case k < 67:
		f.cfg.Authorizer.Update(aclsFor([]acl.ResourceType{acl.Topic, acl.Cluster}[rng.IntN(2)]))
	case k < 72:
		f.cfg.Authorizer.Update(aclsFor(acl.Topic, acl.Cluster))
	case k < 74 && p.Role().Leading && p.HW() == p.LEO():
		// A deferred role does not resume followers' sessions, so it is cleared before the next comparison.
		if p.DeferRole(p.Role().Partition, false); p.Waiters(partition.ReadUncommitted).Watches() > 0 {
			f.t.Error("a deferred role has not resumed the partition")
		}
		p.ClearDeferredRole()
	}
}

// changeRequests makes the same random change to the next requests of both clients.
func changeRequests(f *fixture, rng *rand.Rand, pair [2]*sessionClient) {
	k, n, coin := rng.IntN(100), rng.Int32N(6), rng.IntN(2)
	p := f.Partition("t", n)
	for _, c := range pair {
		isConsumer := c.req.ReplicaID < 0
		switch {
		case k < 10:
			c.req.MaxBytes = []int32{1, 1 << 20}[coin]
		case k < 14 && isConsumer:
			c.req.IsolationLevel = int8(coin)
		case k < 17 && isConsumer:
			c.req.Rack = []string{"", "b"}[coin]
		case k < 30 && isConsumer:
			c.seek(n, []batch.Offset{p.LogStart(), p.LEO()}[coin])
		case k < 40 && isConsumer:
			c.positions[n].CurrentLeaderEpoch = []int32{-1, p.LeaderEpoch()}[coin]
			c.changed = append(c.changed, n)
		}
	}
}

// A full fetch that the follower has given up on can reach the leader late, and creates a second session. The
// first must read the partitions again, so that its fetches keep the follower in the ISR.
func TestLateSessionOfAFollowerResumesTheLiveOne(t *testing.T) {
	f := start(t)
	f.wideReplicatedTopic(largeSession)
	live := f.sessionClient(2, largeSession)
	live.fetchUntilIdle()
	f.sessionClient(2, largeSession).fetch()
	before := f.metrics.FetchPartitions.Load()
	live.fetch()
	if read := f.metrics.FetchPartitions.Load() - before; read != largeSession {
		t.Errorf("the live session read %d of its %d partitions", read, largeSession)
	}
}
