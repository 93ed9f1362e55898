package source

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
)

func TestBadPartitionsAndBrokersHoldUpNobody(t *testing.T) {
	runFake(t, 2, 40, func(t *testing.T, f *fakeCluster) {
		for i := range f.logs {
			f.logs[i].write(3, 10)
		}
		f.logs[0].code = kerr.TopicAuthorizationFailed.Code
		f.logs[2].batches[1][70] ^= 1
		f.logs[4].code = kerr.CorruptMessage.Code
		f.net.Isolate("b1")
		c := startCopying(t, Config{Options: f.options()})
		c.assignFirst(40)
		time.Sleep(2 * time.Second)
		for i := 6; i < 40; i += 2 {
			if s := c.Status()[nth(i)]; s.Position.Offset != 3 {
				t.Fatal(i, s)
			}
		}
		c.await(0, func(s Status) bool { return errors.Is(s.Err, kerr.TopicAuthorizationFailed) })
		c.await(1, func(s Status) bool { return s.Err != nil })
		c.awaitStop(4, mirror.CauseCorrupt)
		if s := c.awaitStop(2, mirror.CauseCorrupt); s.Position.Offset != 1 {
			t.Fatalf("the batch before the damage was not delivered: %+v", s)
		}
		f.net.Heal()
		f.change(func() { f.logs[0].code = 0 })
		c.awaitEnd(0, 3)
		c.awaitEnd(1, 3)
	})
}

func TestOnlyProofMakesATrailingGap(t *testing.T) {
	runFake(t, 1, 1, func(t *testing.T, f *fakeCluster) {
		f.logs[0].write(3, 10)
		f.logs[0].end = 9
		f.throttleMs = 5000
		c := startCopying(t, Config{Options: f.options()})
		c.assignFirst(1)
		time.Sleep(time.Minute)
		f.change(func() {
			if f.fetches > 13 {
				t.Errorf("%d fetches ignore the quota", f.fetches)
			}
			f.throttleMs, f.logs[0].localStart = 0, 2
		})
		time.Sleep(time.Minute)
		c.await(0, func(s Status) bool { return s.Position.Offset == 0 && s.Err != nil })
		f.change(func() { f.logs[0].localStart = 0 })
		c.awaitEnd(0, 9)
		c.wantRecords(3)
	})
}

// Partitions 0, 16 and 32 share a connection.
func TestABacklogStarvesNeitherALargeBatchNorAGap(t *testing.T) {
	runFake(t, 1, 33, func(t *testing.T, f *fakeCluster) {
		f.logs[0].write(300, 20_000)
		f.logs[16].write(1, 300_000)
		f.logs[32].end = 5
		start := time.Now()
		c := startCopying(t, Config{Options: f.options(), BytesPerSecond: 300_000})
		c.assignFirst(33)
		c.awaitEnd(16, 1)
		c.awaitEnd(32, 5)
		if s := c.Status()[nth(0)]; s.Position.Offset > 150 {
			t.Fatalf("they waited for the backlog: %+v", s)
		}
		c.awaitEnd(0, 300)
		if virtual := time.Since(start); virtual < 21*time.Second || virtual > 25*time.Second {
			t.Fatalf("6.3 MB at 0.3 MB/s took %v", virtual)
		}
	})
}

func TestASlowSinkBoundsTheResponsesOfManyBrokers(t *testing.T) {
	runFake(t, 50, 50, func(t *testing.T, f *fakeCluster) {
		for i := range f.logs {
			f.logs[i].write(1, 10)
		}
		release := make(chan struct{})
		c := startCopying(t, Config{Options: f.options(), Sink: func(context.Context, []Fetched) { <-release }})
		c.assignFirst(50)
		time.Sleep(5 * time.Second)
		f.change(func() {
			if f.fetches != maxResponses {
				t.Errorf("%d fetches", f.fetches)
			}
		})
		close(release)
		for i := range f.logs {
			c.awaitEnd(i, 1)
		}
	})
}

func TestRepositionAndRemove(t *testing.T) {
	runFake(t, 1, 1, func(t *testing.T, f *fakeCluster) {
		f.logs[0].write(3, 300_000)
		var c *copying
		var once sync.Once
		c = startCopying(t, Config{Options: f.options(), Sink: func(ctx context.Context, _ []Fetched) {
			once.Do(func() {
				clock.Sleep(ctx.Done(), time.Second)
				f.change(func() {
					if f.fetches != 2 {
						t.Errorf("%d fetches, want one ahead of the sink", f.fetches)
					}
				})
				c.reassign(Assignment{Partition: nth(0)})
				clock.Sleep(ctx.Done(), 3*time.Second)
			})
		}})
		c.assignFirst(1)
		c.awaitEnd(0, 3)
		c.Remove(nth(0))
		f.change(func() { f.logs[0].write(1, 1) })
		time.Sleep(10 * time.Second)
		c.wantRecords(4)
	})
}

func TestRecreatedTopicWithoutAnID(t *testing.T) {
	runFake(t, 1, 2, func(t *testing.T, f *fakeCluster) {
		f.logs[0].write(3, 10)
		f.logs[1].write(3, 10)
		c := startCopying(t, Config{Options: f.options()})
		c.assignFirst(2)
		c.awaitEnd(0, 3)
		c.awaitEnd(1, 3)
		f.change(func() { f.logs = []fakeLog{{code: kerr.UnknownTopicOrPartition.Code}, {}} })
		f.change(func() { f.logs[0].write(5, 11) })
		c.await(0, func(s Status) bool { return s.Err != nil })
		f.change(func() { f.logs[0].code = 0 })
		c.awaitStop(0, mirror.CauseTruncated)
		c.awaitStop(1, mirror.CauseTruncated)
		c.wantRecords(6)
	})
}

func TestAnotherCluster(t *testing.T) {
	runFake(t, 1, 1, func(t *testing.T, f *fakeCluster) {
		c := startCopying(t, Config{Options: f.options(), ClusterID: "another"})
		c.assignFirst(1)
		c.awaitStop(0, mirror.CauseOtherCluster)
	})
}

func TestThousandsOfGroupsWithFewPermissions(t *testing.T) {
	runFake(t, 1, 1, func(t *testing.T, f *fakeCluster) {
		f.groups = 2000
		client, _ := kgo.NewClient(f.options()...)
		defer client.Close()
		start := time.Now()
		groups, err := Groups(t.Context(), client, func(name string) bool { return name != "2" })
		if !errors.Is(err, kerr.UnstableOffsetCommit) || len(groups) != 1998 || len(groups[0].Offsets) != 0 {
			t.Fatal(len(groups), err)
		}
		for _, g := range groups[1:] {
			if g.Active() || g.Offsets[0] != (mirror.GroupOffset{Partition: nth(0), Offset: 7, Metadata: g.Name}) {
				t.Fatal(g)
			}
		}
		if roundTrips := time.Since(start) / (50 * time.Millisecond); roundTrips > 60 {
			t.Errorf("%d round trips", roundTrips)
		}
		settings, err := Settings(t.Context(), client, []string{"t"})
		if s, ok := settings["t"]; err != nil || !ok || s.Known {
			t.Fatal(settings, err)
		}
	})
}

// seedLog fails a test if its clients give one name to two brokers.
type seedLog struct {
	t         *testing.T
	addresses sync.Map
}

func (*seedLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

func (l *seedLog) Log(_ kgo.LogLevel, message string, fields ...any) {
	if message != "opening connection to broker" {
		return
	}
	address, name := fields[slices.Index(fields, "addr")+1], fields[slices.Index(fields, "broker")+1]
	if earlier, _ := l.addresses.LoadOrStore(name, address); earlier != address {
		l.t.Errorf("%s is both %s and %s", name, earlier, address)
	}
}

func TestLoggerCanTellBrokersApart(t *testing.T) {
	runFake(t, 2, 2, func(t *testing.T, f *fakeCluster) {
		for i := range f.logs {
			f.logs[i].write(3, 10)
		}
		c := startCopying(t, Config{Options: append(f.options(), kgo.WithLogger(&seedLog{t: t}))})
		c.assignFirst(2)
		c.awaitEnd(0, 3)
		c.awaitEnd(1, 3)
	})
}
