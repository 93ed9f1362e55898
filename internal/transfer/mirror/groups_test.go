//go:build long

package mirror_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

// Most clients commit no leader epoch if the application names the offsets.
func TestGroups_ConsumerWithoutEpochsIsNotMovedBack(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 1, 0)
		p.succeeds(once)
		p.to.join("g").Close()
		p.to.commit("g", "t", 3, -1)
		for _, run := range []command{once, mirror.Promote} {
			p.notices = nil
			p.succeeds(run)
			expect(p, "position", p.to.committed("g", "t").At, 3)
			p.awaitNotice("g has read further on the destination")
		}
	})
}

func TestGroups_PromotionRenewsUnchangedPositions(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.to = newSite(p.T, otherID, 1, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000")
		p.config.Destination = p.to.ClientOptions()
		p.from.commit("g", "t", 2, 0)
		p.succeeds(once)
		time.Sleep(40 * time.Second)
		p.succeeds(mirror.Promote)
		time.Sleep(30 * time.Second)
		expect(p, "position", p.to.committed("g", "t").At, 2)
	})
}

func TestGroups_DeletedPositionsAreRemoved(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]command{"once": once, "promote": mirror.Promote} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				for _, group := range []string{"deleted", "reduced", "moved", "excluded", "kept"} {
					p.from.commit(group, "t", 2, 0)
				}
				p.succeeds(once)
				p.to.commit("local", "t", 1, -1)
				p.to.commit("moved", "t", 3, 0)
				p.config.Groups = func(name string) bool { return name != "excluded" }
				p.from.check(p.from.admin.DeleteGroups(p.Context(), "deleted", "moved", "excluded"))
				p.from.check(p.from.admin.DeleteOffsets(p.Context(), "reduced", kadm.TopicsSet{"t": {0: {}}}))
				p.succeeds(run)
				for group, want := range map[string]int64{"deleted": -1, "reduced": -1, "moved": 3, "excluded": 2, "kept": 2, "local": 1} {
					expect(p, group, p.to.committed(group, "t").At, want)
				}
				p.awaitNotice("Removed positions of the group deleted")
				fetched := p.to.Client(kgo.ConsumerGroup("deleted"), kgo.ConsumeTopics("t")).PollFetches(p.Context())
				expect(p, "the first offset that it reads", fetched.Records()[0].Offset, 0)
			})
		})
	}
}

func TestGroups_PositionsOutliveTheSourcesTopic(t *testing.T) {
	t.Parallel()
	for delay := time.Duration(0); delay < 3*time.Second; delay += 500 * time.Millisecond {
		withPair(t, func(p *pair) {
			p.from.commit("g", "t", 2, 0)
			p.start()
			time.Sleep(10*time.Second + delay)
			p.from.deleteTopic("t")
			time.Sleep(90 * time.Second)
			expect(p, "position", p.to.committed("g", "t").At, 2)
		})
	}
}

func TestGroups_PositionsWaitForTheResults(t *testing.T) {
	t.Parallel()
	for _, sourceIsLost := range []bool{false, true} {
		withPair(t, func(p *pair) {
			p.from.CreateTopicOn("results", []int32{1})
			p.from.commit("g", "t", 1, 0)
			p.config.Rate = 1000
			p.start()
			position := func() int64 { return p.to.committed("g", "t").At }
			await(p, "position", 1, position)
			producer := p.from.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for range 100 {
				p.from.check(nil, p.from.send(producer, "results", "", strings.Repeat("x", 20_000)))
			}
			p.from.commit("g", "t", 3, 0)
			time.Sleep(30 * time.Second)
			expect(p, "position while the results are behind", position(), 1)
			if sourceIsLost {
				p.from.Nodes[0].Kill()
			}
			time.Sleep(3 * time.Minute)
			p.succeeds(mirror.Failover)
			expect(p, "position after the failover", position(), 1)
		})
	}
}

func TestGroups_PositionsWaitForTheBacklogOfARestartedMirror(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopicOn("results", []int32{1})
		p.from.commit("g", "t", 1, 0)
		p.succeeds(once)
		producer := p.from.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 100 {
			p.from.check(nil, p.from.send(producer, "results", "", strings.Repeat("x", 20_000)))
		}
		p.from.commit("g", "t", 3, 0)
		time.Sleep(2 * time.Minute)
		p.config.Rate = 20_000
		p.start()
		time.Sleep(80 * time.Second)
		await(p, "position", 3, func() int64 { return p.to.committed("g", "t").At })
		p.expectCopy("results", 0)
	})
}

func TestGroups_PositionsPassAPartitionThatKeepsFailing(t *testing.T) {
	t.Parallel()
	withBrokers(t, 2, 1, func(p *pair) {
		p.from.CreateTopicOn("__consumer_offsets", []int32{1}, "cleanup.policy=compact")
		p.from.CreateTopicOn("results", []int32{2})
		p.from.commit("g", "t", 1, 0)
		p.start()
		p.awaitNotice("Copied the positions")
		p.from.Node(2).Kill()
		time.Sleep(15 * time.Second)
		p.from.commit("g", "t", 3, 0)
		time.Sleep(3 * time.Minute)
		expect(p, "position", p.to.committed("g", "t").At, 3)
		p.fails(rehearse, "results")
		p.awaitNotice("results is older than the groups' positions")
	})
}

// The coordinator cannot reach the leader of the results, so their marker is late.
func TestGroups_PositionsWaitForCommitMarkers(t *testing.T) {
	t.Parallel()
	withBrokers(t, 2, 1, func(p *pair) {
		p.from.CreateTopicOn("__consumer_offsets", []int32{1}, "cleanup.policy=compact")
		p.from.CreateTopicOn("__transaction_state", []int32{1}, "cleanup.policy=compact")
		p.from.CreateTopicOn("results", []int32{2})
		p.from.commit("g", "t", 1, 0)
		end := p.from.begin("results", "result")
		p.start()
		p.awaitNotice("Copied the positions")
		p.from.Net.Partition(p.from.Node(1).Host, p.from.Node(2).Host)
		end(kgo.TryCommit)
		p.from.commit("g", "t", 3, 0)
		time.Sleep(15 * time.Second)
		position := func() int64 { return p.to.committed("g", "t").At }
		expect(p, "position without the marker", position(), 1)
		p.from.Net.Heal()
		await(p, "position", 3, position)
		expect(p, "results", p.to.values("results"), "result")
	}, "broker.session.timeout.ms=60000")
}

func TestGroups_FirstCopiesThatTakeTurnsDoNotHoldPositionsBack(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 1, 0)
		var filled atomic.Bool
		p.config.Topics = func(name string) bool { return name != "big" || filled.Load() }
		p.config.Rate = 20_000
		p.start()
		p.awaitNotice("Copied the positions")
		p.from.CreateTopic("big", 120, 1)
		producer := p.from.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i := range int32(240) {
			record := &kgo.Record{Topic: "big", Partition: i % 120, Value: make([]byte, 70_000)}
			p.from.check(nil, producer.ProduceSync(p.Context(), record).FirstErr())
		}
		filled.Store(true)
		time.Sleep(30 * time.Second)
		p.from.commit("g", "t", 3, 0)
		time.Sleep(150 * time.Second)
		expect(p, "position", p.to.committed("g", "t").At, 3)
	})
}

func TestGroups_PromoteKeepsPositionsOfADeletedTopic(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 2, 0)
		p.succeeds(once)
		p.config.Notice = func(text string) {
			if strings.Contains(text, "Sealing the topics") {
				p.from.deleteTopic("t")
			}
		}
		_, err := mirror.Promote(p.Context(), p.config)
		p.Log("promote:", err)
		expect(p, "position", p.to.committed("g", "t").At, 2)
	})
}

func TestGroups_TopicIsDeletedWhileItsLeaderLags(t *testing.T) {
	t.Parallel()
	withBrokers(t, 2, 1, func(p *pair) {
		p.from.CreateTopicOn("__consumer_offsets", []int32{1}, "cleanup.policy=compact")
		p.from.CreateTopicOn("u", []int32{2})
		p.from.Produce("u", 0, "a", "b", "c")
		p.from.commit("g", "u", 2, 0)
		p.start()
		time.Sleep(15 * time.Second)
		expect(p, "position before", p.to.committed("g", "u").At, 2)
		p.from.Net.Partition(p.from.Node(1).Host, p.from.Node(2).Host)
		req := &kmsg.DeleteTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("u")}}}
		p.from.check(req.RequestWith(p.Context(), p.from.client.Broker(1)))
		time.Sleep(8 * time.Second)
		p.from.Net.Heal()
		time.Sleep(90 * time.Second)
		expect(p, "position", p.to.committed("g", "u").At, 2)
	})
}

func TestGroups_DeletedGroupThatWasNeverCopiedIsNoObstacle(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.to = newSite(p.T, otherID, 1, "allow.everyone.if.no.acl.found=true",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		p.config.Destination = p.to.ClientOptions()
		forOthers := kadm.NewACLs().Groups("stray").ResourcePatternType(kadm.ACLPatternLiteral).
			Allow("User:other").AllowHosts("*").Operations(kadm.OpRead)
		p.to.check(p.to.admin.CreateACLs(p.Context(), forOthers))
		time.Sleep(time.Second)
		p.from.commit("stray", "t", 2, 0)
		p.fails(once, "")
		p.from.check(p.from.admin.DeleteGroups(p.Context(), "stray"))
		p.succeeds(mirror.Promote)
	})
}

func TestGroups_KeepsAPositionThatWasCommittedOnTheDestination(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 1, 0)
		p.succeeds(once)
		p.from.check(p.from.admin.DeleteGroups(p.Context(), "g"))
		p.to.commit("g", "t", 3, -1) // a reset, or a consumer that assigns its partitions itself
		p.succeeds(mirror.Promote)
		expect(p, "position", p.to.committed("g", "t").At, 3)
	})
}

// Flink assigns its partitions itself, and commits no leader epoch.
func TestGroups_ConsumerWithoutMembershipIsNotMovedBack(t *testing.T) {
	t.Parallel()
	for _, end := range []command{mirror.Promote, mirror.Failover} {
		withPair(t, func(p *pair) {
			p.from.commit("flink", "t", 1, -1)
			p.from.commit("rewound", "t", 3, -1)
			p.succeeds(once)
			p.to.commit("flink", "t", 3, -1)
			p.from.commit("rewound", "t", 1, -1)
			for _, run := range []command{once, end} {
				p.succeeds(run)
				expect(p, "the early consumer", p.to.committed("flink", "t").At, 3)
				expect(p, "the rewound group", p.to.committed("rewound", "t").At, 1)
			}
		})
	}
}

// The partition stops after this process has confirmed it, so only the stop keeps the offset out.
func TestGroups_StoppedPartitionTakesNoPositions(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 1, 0)
		p.start()
		p.awaitNotice("Copied the positions")
		p.from.deleteTopic("t")
		p.from.CreateTopic("t", 2, 1)
		p.from.Produce("t", 0, "x", "y", "z")
		p.awaitNotice("Stopped t-0")
		p.from.commit("g", "t", 3, 0)
		time.Sleep(30 * time.Second)
		expect(p, "position", p.to.committed("g", "t").At, 1)
	})
}
