//go:build long

package mirror_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestPromote_CopiesTheRestAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.Produce("t", 0, "d")
		p.from.commit("g", "t", 4, 0)
		p.from.CreateTopic("late", 1, 1)
		p.succeeds(mirror.Promote)
		p.expectCopy("t", 0)
		p.expectCopy("late", 0)
		expect(p, "group", p.to.committed("g", "t").At, 4)

		p.to.Produce("t", 0, "x", "y", "z") // with the producer id and the sequences of the source's first batch
		p.to.commit("g", "t", 7, -1)
		p.succeeds(once)
		p.succeeds(mirror.Promote)
		p.from.Node(1).Kill()
		p.succeeds(mirror.Promote)
		expect(p, "failover", p.succeeds(mirror.Failover).Topics[1].Failover, false)
		expect(p, "records", p.to.values("t"), "a b c d x y z")
		expect(p, "group", p.to.committed("g", "t").At, 7)
	})
}

func TestPromote_IsRespectedByMirrors(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopic("empty", 1, 1)
		p.start()
		p.awaitCopy("t", 0)
		p.only("empty")
		p.succeeds(mirror.Promote)
		p.from.Produce("empty", 0, "straggler")
		p.from.Produce("t", 0, "d")
		p.fails(once, "after the promotion")
		time.Sleep(10 * time.Second)
		p.to.Produce("empty", 0, "mine")
		expect(p, "records", p.to.values("empty"), "mine")
		p.expectCopy("t", 0)
	})
}

func TestPromote_RefusesWhileTheSourceIsInUse(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		stopLoad := p.from.load()
		p.fails(mirror.Promote, "still gets records in t-0")
		stopLoad()
		end := p.from.begin("t", "open")
		p.fails(mirror.Promote, "open transaction in t-0")
		end(kgo.TryCommit)
		p.from.commit("g", "t", 1, 0)
		p.from.join("g")
		p.fails(mirror.Promote, "members on the source: g")
		expect(p, "state", p.status("t").State, mirror.StateMirroring)
		p.config.IgnoreActiveGroups = true
		p.succeeds(mirror.Promote)
		p.expectCopy("t", 0)
		expect(p, "group", p.to.committed("g", "t").At, 1)
	})
}

func TestPromote_WaitsForTheLastRecordOfAConsumerThatStops(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.commit("g", "t", 1, 0)
		member := p.from.join("g")
		time.AfterFunc(19*time.Second, func() {
			p.from.Produce("t", 0, "last")
			member.Close()
		})
		p.succeeds(mirror.Promote)
		expect(p, "records", p.to.values("t"), "a b c last")
	})
}

func TestPromote_LeavesNoSelectedTopicUncopied(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.succeeds(mirror.Promote)
		p.from.CreateTopic("late", 1, 1)
		p.from.Produce("late", 0, "a")
		p.succeeds(mirror.Promote)
		p.expectCopy("late", 0)
	})
}

func TestPromote_LateRecordsOnTheSourceAreReported(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.succeeds(mirror.Promote)
		p.to.Produce("t", 0, "x", "y")
		expect(p, "problem", p.succeeds(mirror.Status).Topics[0].Problem, "")
		p.from.Produce("t", 0, "straggler")
		for _, run := range []command{mirror.Status, mirror.Promote} {
			got := p.succeeds(run).Topics[0]
			expect(p, "lag", got.Lag, 1)
			expect(p, "explained", strings.Contains(got.Problem, "after the promotion"), true)
		}
	})
}

func TestPromote_UnsealsIfTheSourceMoves(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.config.Notice = func(text string) {
			if strings.Contains(text, "Sealing") {
				p.from.Produce("t", 0, "late")
			}
		}
		p.fails(mirror.Promote, "mirrors again")
		p.succeeds(once)
		expect(p, "records", p.to.values("t"), "a b c late")
	})
}

func TestFailover_SaysWhatMayBeLost(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.begin("t", "open")
		p.from.commit("g", "t", 2, 0)
		p.succeeds(once)
		copiedAt := time.Now()
		p.from.Produce("t", 0, "lost")
		expect(p, "lag", p.succeeds(mirror.Status).Topics[0].Lag, 1)
		p.from.Net.Isolate("node1")
		p.fails(mirror.Promote, "failover")

		start := time.Now() // of the virtual clock
		got := p.succeeds(mirror.Failover).Topics[0]
		expect(p, "waited briefly", time.Since(start) < 2*mirror.OptionalSourceTimeout, true)
		if !got.Failover || got.Aborted != 1 || got.Partitions[0].End != 4 ||
			copiedAt.Sub(got.CaughtUp).Abs() > 5*time.Second || copiedAt.Sub(got.Groups).Abs() > 5*time.Second {
			p.Fatalf("the failover reports %+v; want Failover, 1 aborted transaction, the end 4, and CaughtUp and Groups within 5 s of %v",
				got, copiedAt)
		}
		expect(p, "offsets of the aborted transaction", got.Partitions[0].Unstable, 1)
		p.to.Produce("t", 0, "new")
		expect(p, "records", p.to.values("t"), "a b c new")
		expect(p, "group", p.to.committed("g", "t").At, 2)
		expect(p, "repeated", fmt.Sprint(p.succeeds(mirror.Failover).Topics[0]), fmt.Sprint(got))
	})
}

func TestPromoteAndFailover_CanBeKilledAtEachWrite(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]command{"promote": mirror.Promote, "failover": mirror.Failover} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				for n, killed := 1, true; killed; n++ {
					topic, aborted := fmt.Sprint("t", n), int32(0)
					p.only(topic)
					p.from.CreateTopic(topic, 1, 1)
					p.from.Produce(topic, 0, "a", "b")
					p.from.commit("g", topic, 1, 0)
					if name == "failover" {
						p.from.begin(topic, "open")
						aborted++
					}
					p.succeeds(once)
					p.from.commit("g", topic, 2, 0)
					_, err := p.killedAt(run, nthWrite(n))(p.Context(), p.config)
					killed = err != nil
					expect(p, "aborted", p.succeeds(run).Topics[0].Aborted, aborted)
					p.to.Produce(topic, 0, "new")
					expect(p, "records", p.to.values(topic), "a b new")
					expect(p, "group", p.to.committed("g", topic).At, int64(2-aborted))
					expect(p, "ends", n < 50, true)
				}
			})
		})
	}
}
