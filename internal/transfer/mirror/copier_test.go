//go:build long

package mirror_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestOnce_CopiesRecordsSettingsAndGroups(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.begin("t", "aborted")(kgo.TryAbort)
		p.from.begin("t", "committed")(kgo.TryCommit)
		lz4 := p.from.Producer(kgo.ProducerBatchCompression(kgo.Lz4Compression()))
		p.from.check(nil, p.from.send(lz4, "t", "k", strings.Repeat("z", 1000)))
		p.from.begin("t", "open")
		p.from.deleteRecords("t", 1)
		p.from.set("t", "max.message.bytes", "5000")
		p.from.commit("g", "t", 2, 7)
		p.from.commit("ahead", "t", 1000, 7)
		p.from.commit("excluded", "t", 2, 7)
		p.from.CreateTopic("_schemas", 1, 1, "cleanup.policy=compact")
		p.from.CreateTopic(mirrorlog.Topic, 5, 1)
		p.from.CreateTopic("excluded", 1, 1)
		p.config.Groups = func(name string) bool { return name != "excluded" }
		p.config.Topics = p.config.Groups
		before := p.from.topicNames()

		expect(p, "topics", len(p.succeeds(once).Topics), 2)
		p.expectCopy("t", 0)
		p.expectCopy("t", 1)
		p.expectCopy("_schemas", 0)
		expect(p, "the source's topics", p.from.topicNames(), before)
		expect(p, "override", p.to.setting("t", "max.message.bytes"), "5000")
		expect(p, "the source's default", p.to.setting("t", "retention.ms"), "9000000000")
		g := p.to.committed("g", "t")
		expect(p, "offset, epoch and metadata", fmt.Sprintln(g.At, g.LeaderEpoch, g.Metadata), "2 -1 m\n")
		p.awaitNotice("these groups: ahead, g.")
		expect(p, "ahead", p.to.committed("ahead", "t").At, 9)
		expect(p, "excluded", p.to.committed("excluded", "t").At, 0)
		expect(p, "write refused", errors.Is(p.to.send(p.to.Producer(), "t", "", "x"), kerr.PolicyViolation), true)
		expect(p, "bytes of a second run", p.succeeds(once).Bytes, 0)
	}, "log.retention.ms=9000000000")
}

func TestOnce_RefusesMistakes(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.only("misspelled")
		p.fails(once, "no topic of the source matches")
		for _, run := range []command{mirror.Status, mirror.Promote, mirror.Failover} {
			p.fails(run, "no mirrored topic")
		}
		p.config.Topics, p.config.Destination = nil, p.config.Source
		p.fails(mirror.Run, "the same cluster")
		expect(p, "the source's topics", p.from.topicNames(), "t")
	})
}

func TestOnce_GivesUpOnAPartitionWithoutLeader(t *testing.T) {
	t.Parallel()
	withBrokers(t, 2, 1, func(p *pair) {
		p.from.CreateTopicOn("u", []int32{2})
		p.from.Node(2).Stop()
		p.config.Timeout = 20 * time.Second
		p.fails(once, "u-0")
		p.awaitNotice("Cannot copy all partitions")
		p.expectCopy("t", 0)
	})
}

func TestOnce_EndsUnderLoadBesideTwoMirrors(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		stopLoad := p.from.load()
		p.start()
		p.start()
		for range 3 {
			end := p.from.offsets("t", 0).HighWatermark
			p.succeeds(once)
			expect(p, "reached the end", p.to.offsets("t", 0).HighWatermark >= end, true)
			time.Sleep(time.Second)
		}
		stopLoad()
		p.awaitCopy("t", 0)
	})
}

func TestOnce_IsThrottled(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		for range 30 {
			p.from.Produce("t", 0, strings.Repeat("x", 100_000))
		}
		var sawLag bool
		p.config.Progress = func(r mirror.Report) { sawLag = sawLag || r.Bytes > 0 && r.Topics[0].Lag > 0 }
		p.config.Rate = 200_000
		start := time.Now() // of the virtual clock
		p.succeeds(once)
		expect(p, "throttled", time.Since(start) > 10*time.Second, true)
		expect(p, "progress", sawLag, true)
	})
}

func TestRun_FollowsTheSource(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.start()
		p.awaitCopy("t", 0)
		p.from.CreateTopic("new", 1, 1)
		p.from.Produce("new", 0, "n")
		p.from.check(p.from.admin.UpdatePartitions(p.Context(), 3, "t"))
		p.from.Produce("t", 2, "p")
		p.from.set("t", "retention.ms", "123456789")
		p.from.deleteRecords("t", 2)
		p.from.commit("g", "t", 3, 0)
		time.Sleep(8 * time.Second)
		p.expectCopy("new", 0)
		p.expectCopy("t", 2)
		p.expectCopy("t", 0)
		expect(p, "setting", p.to.setting("t", "retention.ms"), "123456789")
		expect(p, "group", p.to.committed("g", "t").At, 3)
		p.from.commit("g", "t", 2, 0)
		await(p, "rewound group", 2, func() int64 { return p.to.committed("g", "t").At })
	})
}

func TestRun_SurvivesOutages(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.start()
		p.awaitCopy("t", 0)
		p.from.Net.Isolate("node1")
		time.Sleep(70 * time.Second)
		p.awaitNotice("the source")
		report := p.succeeds(mirror.Status)
		status := report.Topics[0]
		if report.SourceError == "" || status.Problem == "" || time.Since(status.CaughtUp) < time.Minute ||
			time.Since(status.Heartbeat) > mirrorlog.MaxHeartbeatInterval {
			p.Fatalf("the status is %+v; want a source error, a problem for the topic, a minute or more since it caught up, and a recent heartbeat", report)
		}
		p.from.Net.Heal()
		p.to.Node(1).Kill()
		p.from.Produce("t", 0, "d")
		p.awaitNotice("Cannot write checkpoints to the destination")
		p.to.Node(1).Start()
		p.awaitCopy("t", 0)
		p.awaitNotice("Able to")
		await(p, "problem", "", func() string { return p.status("t").Problem })
	})
}

func TestRun_ResumesAfterAKillAtEachWrite(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		for n, killed := 1, true; killed; n++ {
			p.from.Produce("t", 0, fmt.Sprint(n))
			_, err := p.killedAt(once, nthWrite(n))(p.Context(), p.config)
			expect(p, "stopped", errors.Is(err, mirror.ErrStopped) || n > 50, false)
			killed = err != nil
		}
		p.expectCopy("t", 0)
	})
}

func nthWrite(n int) func(kmsg.Key, []byte) bool {
	return func(key kmsg.Key, _ []byte) bool {
		if key == kmsg.Produce || key == kmsg.CreateTopics || key == kmsg.IncrementalAlterConfigs || key == kmsg.OffsetCommit {
			n--
		}
		return n == 0
	}
}

func TestRun_CopiesADeletedCopyAfresh(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.start()
		p.awaitCopy("t", 0)
		time.Sleep(5 * time.Second)
		p.to.deleteTopic("t")
		p.awaitCopy("t", 0)
	})
}

func TestRun_LeavesConsumersThatHaveMoved(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.to.join("running")
		p.to.commit("resting", "t", 3, 0)
		p.from.commit("running", "t", 1, 0)
		p.from.commit("resting", "t", 1, 0)
		p.succeeds(once)
		p.awaitNotice("running has members on the destination")
		p.succeeds(mirror.Promote)
		expect(p, "running", p.to.committed("running", "t").At, 0)
		expect(p, "resting", p.to.committed("resting", "t").At, 3)
	})
}

func TestRun_DeletesNothingIfSettingsAreDenied(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		readOnly := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).
			Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpRead)
		p.from.check(p.from.admin.CreateACLs(p.Context(), readOnly))
		time.Sleep(time.Second)
		p.succeeds(once)
		p.awaitNotice("DescribeConfigs")
		p.expectCopy("t", 0)
		expect(p, "retention", p.to.setting("t", "retention.ms"), "-1")
		p.to.set("t", "retention.ms", "123456789")
		p.succeeds(mirror.Promote)
		expect(p, "the operator's retention", p.to.setting("t", "retention.ms"), "123456789")
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
}
