//go:build long

package source

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func offsetAt(at int64) (offsets kadm.Offsets) {
	offsets.Add(kadm.Offset{Topic: "t", At: at, LeaderEpoch: -1, Metadata: "note"})
	return offsets
}

func TestDescribesAndReadsOpenTransactions(t *testing.T) {
	config := clustertest.Config{Combined: 1, Properties: []string{"log.retention.hours=1000"}}
	clustertest.Run(t, config, func(t *testing.T, k *clustertest.Cluster) {
		ctx, client := t.Context(), k.Client()
		k.CreateTopic("t", 1, 1, "segment.ms=999999")
		k.Produce("t", 0, "a")
		k.Produce("t", 0, "b")
		producer := k.Producer(kgo.TransactionalID("x"))
		producer.BeginTransaction()
		producer.ProduceSync(ctx, &kgo.Record{Topic: "t"})
		k.Admin().DeleteRecords(ctx, offsetAt(1))
		k.Eventually(func(ctx context.Context) error { return k.Admin().CommitAllOffsets(ctx, "g", offsetAt(2)) })

		offsets, err := Offsets(ctx, client, []ident.TopicPartition{nth(0), {Topic: "unknown"}})
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || offsets[nth(0)] != (mirror.Offsets{LogStart: 1, LastStable: 2, HighWatermark: 3}) {
			t.Fatal(offsets, err)
		}
		cluster, err := Describe(ctx, client)
		if last := cluster.Topics[len(cluster.Topics)-1]; err != nil || cluster.ID == "" || last.Name != "t" || last.Partitions != 1 {
			t.Fatal(cluster, err)
		}
		settings, err := Settings(ctx, client, []string{"t"})
		if s := settings["t"]; err != nil || s.Overrides["segment.ms"] != "999999" || s.Inherited["retention.ms"] != "3600000000" {
			t.Fatal(settings, err)
		}
		groups, err := Groups(ctx, client, nil)
		want := []mirror.Group{{Name: "g", State: "Empty", Offsets: []mirror.GroupOffset{{Partition: nth(0), Offset: 2, Metadata: "note"}}}}
		if err != nil || !reflect.DeepEqual(groups, want) {
			t.Fatal(groups, err)
		}
		batches, logStart, err := ReadRange(ctx, client, nth(0), 0, 2)
		if err != nil || logStart != 1 || batch.Verify(batches) != nil || batch.View(batches).BaseOffset() != 1 {
			t.Fatal(batches, logStart, err)
		}

		c := startCopying(t, Config{Options: k.ClientOptions(), ClusterID: cluster.ID})
		c.assignFirst(1)
		c.awaitEnd(0, 3)
		producer.EndTransaction(ctx, kgo.TryAbort)
		c.awaitEnd(0, 4)
		c.wantRecords(3)
	})
}

func TestFollowsLeaders(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, k *clustertest.Cluster) {
		k.CreateTopic("t", 1, 3)
		k.Produce("t", 0, "first")
		c := startCopying(t, Config{Options: k.ClientOptions()})
		c.assignFirst(1)
		c.awaitEnd(0, 1)
		silence := func(n *clustertest.Node) { k.Net.Isolate(n.Host) }
		depose := func(n *clustertest.Node) {
			for _, other := range k.Except(n) {
				k.Net.Partition(n.Host, other.Host)
			}
		}
		for i, fault := range []func(*clustertest.Node){(*clustertest.Node).Stop, (*clustertest.Node).Kill, silence, depose} {
			leader := k.Leader("t", 0)
			fault(leader)
			time.Sleep(15 * time.Second)
			producer := k.Producer(kgo.SeedBrokers(k.Except(leader)[0].Addr()), kgo.RequestTimeoutOverhead(time.Second))
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			c.awaitEnd(0, int64(i+2))
			k.Net.Heal()
			if !leader.Running() {
				leader.Start()
			}
			k.AwaitISR("t", 0, 1, 2, 3)
		}
		c.wantRecords(5)
	})
}

func TestUncleanElection(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, k *clustertest.Cluster) {
		k.CreateTopicOn("t", []int32{2, 3}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		k.Produce("t", 0, "kept")
		k.Node(3).Stop()
		k.Produce("t", 0, "lost")
		c := startCopying(t, Config{Options: k.ClientOptions()})
		c.assignFirst(1)
		at := c.awaitEnd(0, 2).Position
		k.Node(2).Kill()
		k.Node(3).Start()
		k.Produce("t", 0, "other", "more")
		c.awaitStop(0, mirror.CauseTruncated)
		c.reassign(Assignment{Partition: nth(0), Position: at})
		c.awaitStop(0, mirror.CauseTruncated)
		c.wantRecords(2)
	})
}

func TestExpiredAndRecreated(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, k *clustertest.Cluster) {
		k.CreateTopic("t", 1, 1)
		k.Produce("t", 0, "copied")
		c := startCopying(t, Config{Options: k.ClientOptions()})
		c.assignFirst(1)
		at := c.awaitEnd(0, 1).Position
		c.Remove(nth(0))
		k.Produce("t", 0, "missed")
		k.Admin().DeleteRecords(t.Context(), offsetAt(2))
		c.reassign(Assignment{Partition: nth(0), Position: at})
		c.awaitStop(0, mirror.CauseExpired)
		c.reassign(Assignment{Partition: nth(0), Position: at, AcceptGap: true})
		c.awaitEnd(0, 2)

		k.Admin().DeleteTopic(t.Context(), "t")
		c.await(0, func(s Status) bool { return errors.Is(s.Err, kerr.UnknownTopicOrPartition) })
		k.CreateTopic("t", 1, 1)
		c.awaitStop(0, mirror.CauseRecreated)
	})
}

type fetchTraffic struct{ requests, bytes atomic.Int64 }

func (f *fetchTraffic) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if key == kmsg.Fetch.Int16() {
		f.requests.Add(1)
		f.bytes.Add(int64(e.BytesRead + e.BytesWritten))
	}
}

func TestIdlePartitionsCostNoBytes(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, k *clustertest.Cluster) {
		k.CreateTopic("t", 200, 1)
		var traffic fetchTraffic
		c := startCopying(t, Config{Options: k.ClientOptions(kgo.WithHooks(&traffic))})
		c.assignFirst(200)
		time.Sleep(2 * time.Second)
		traffic.requests.Store(0)
		traffic.bytes.Store(0)
		time.Sleep(10 * time.Second)
		if n := traffic.requests.Load(); n > 21*parallelFetchers || traffic.bytes.Load() > 100*n {
			t.Errorf("%d fetches with %d bytes", n, traffic.bytes.Load())
		}
		if s := c.awaitEnd(7, 0); time.Since(time.UnixMilli(s.Position.CaughtUpMs)) > 2*time.Second {
			t.Errorf("an idle partition counts as behind: %+v", s)
		}
		// The session must answer for a partition that returns unchanged, and forget one that leaves.
		c.reassign(Assignment{Partition: nth(7)})
		c.Remove(nth(8))
		c.awaitEnd(7, 0)
		k.Produce("t", 8, "unread")
		k.Produce("t", 24, "read")
		c.awaitEnd(24, 1)
		c.wantRecords(1)
	})
}
