//go:build long

package destination

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func (f *fixture) settings() map[string]string {
	found, err := fetchOverrides(f.ctx, f.w.client, []string{"t"})
	f.is(err, nil)
	delete(found["t"].values, tags.MirrorKey)
	return found["t"].values
}

func TestCheck(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		cluster, err := f.w.Check(f.ctx)
		f.is(err, nil)
		f.prints(cluster, "{"+clustertest.ClusterID+" 3}")
	})
	run(t, clustertest.Config{ZooKeepers: 1, Brokers: 1}, func(t *testing.T, f *fixture) {
		if _, err := f.w.Check(f.ctx); !Permanent(err) || !strings.Contains(err.Error(), "KRaft") {
			t.Error(err)
		}
		f.is(f.ensure(topicWith()).Err, kerr.InvalidConfig)
	})
}

func TestSettingsAndPartitionsFollowTheSource(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		r := f.ensure(topicWith("min.insync.replicas=2", "retention.ms=5000", "confluent.placement.constraints=x",
			"remote.storage.enable=true", "leader.replication.throttled.replicas=*", "segment.bytes=100"))
		f.is(r.Err, nil)
		f.prints(r.LeftOut, "[confluent.placement.constraints leader.replication.throttled.replicas remote.storage.enable segment.bytes]")
		f.prints(f.settings(), "map[min.insync.replicas:1 retention.ms:5000]")

		topic := topicWith("cleanup.policy=compact")
		topic.Partitions = 3
		f.is(f.ensure(topic).Err, nil)
		topic.Configs = nil
		f.is(f.ensure(topic).Err, nil)
		f.is(f.ensure(topicWith("cleanup.policy=archive")).Err, ErrRefused)
		f.prints(f.settings(), "map[cleanup.policy:compact min.insync.replicas:1]")
		f.prints(f.mirrors()[0].Partitions, "3")

		topic.Source.Restore = true
		f.is(f.ensure(topic).Err, ErrOtherSource)
		f.promote(f.mirrors())
		topic.MustExist = true
		f.is(f.ensure(topic).Err, ErrNotMirror)
	})
}

func TestManagingSettingsDoesNotEndAMirror(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.create("segment.ms=5000")
		_, err := f.Admin().AlterTopicConfigsState(f.ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "t")
		f.is(err, nil)
		f.prints(f.settings(), "map[retention.ms:-1]")
		for _, change := range []changes{{tags.MirrorKey: nil}, changeState(tags.MirrorSource{}, tags.MirrorSealed)} {
			f.is(f.w.alter(f.ctx, map[string]changes{"t": change})["t"], kerr.PolicyViolation)
		}
		f.copy(0, plain(0, "a"))
	})
}

func TestOnlyEmptyTopicsAreAdopted(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.CreateTopic("t", 1, 3)
		f.CreateTopic("wide", 2, 3)
		for _, name := range []string{"used", "raced"} {
			f.CreateTopic(name, 1, 3)
			f.Produce(name, 0, "local")
		}
		// A process has found this topic empty, closed it just after the write, and died.
		f.is(f.w.alter(f.ctx, map[string]changes{"raced": changeState(origin, tags.MirrorAdopting)})["raced"], nil)
		for name, want := range map[string]error{"t": nil, "wide": ErrPartitionCount, "used": ErrNotEmpty, "raced": ErrNotEmpty} {
			f.is(f.ensure(Topic{Name: name, Source: origin, Partitions: 1}).Err, want)
		}
		time.Sleep(time.Second)
		f.prints(len(f.mirrors()), "1")
		f.copy(0, plain(0, "a"))
	})
}

func TestTwoWritersPrepareManyTopics(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		f.CreateTopic("t0", 1, 1)
		var topics []Topic
		var appends []Append
		for i := range maxEntries + 1 {
			topics = append(topics, Topic{Name: fmt.Sprint("t", i), Source: origin, Partitions: 2})
			appends = append(appends, Append{Target: targetsOf(topics[i].Name, 2, origin)[1], Batches: plain(0, "a")})
		}
		second, other := make(chan []TopicResult), New(f.Client())
		go func() { second <- other.Ensure(f.ctx, topics) }()
		for _, r := range append(f.w.Ensure(f.ctx, topics), <-second...) {
			f.is(r.Err, nil)
		}
		for _, r := range f.w.Append(f.ctx, appends) {
			f.prints(r, "{<nil> mirroring 0 1 1 0}")
		}
		f.promote(f.mirrors())
		f.prints(f.mirrors(), "[]")
	})
}

func TestMorePartitionsThanAControllerCreatesAtOnce(t *testing.T) {
	run(t, oneBroker, func(_ *testing.T, f *fixture) {
		topic := topicWith("retention.ms=-1")
		topic.Partitions = 10_001
		f.is(f.ensure(topic).Err, nil)
		f.prints(f.mirrors()[0].Partitions, "10001")
	})
}

func TestCopiesFollowTheRulesForTopics(t *testing.T) {
	ruled := clustertest.Config{Controllers: 1, Brokers: 3, Properties: []string{
		"min.insync.replicas=2", "kalda.topic.rules.min.insync.replicas=2", "kalda.topic.rules.max.partitions=2",
	}}
	run(t, ruled, func(_ *testing.T, f *fixture) {
		topic := topicWith("min.insync.replicas=1")
		f.is(f.ensure(topic).Err, ErrRefused)
		f.CreateTopic("t", 1, 3)
		f.is(f.ensure(topic).Err, nil)
		f.create("min.insync.replicas=1", "retention.ms=-1")
		f.prints(f.settings(), "map[retention.ms:-1]")
		topic.Partitions = 3
		f.is(f.ensure(topic).Err, ErrRefused)
	})
}
