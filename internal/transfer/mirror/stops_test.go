//go:build long

package mirror_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	core "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestStop_ExpiredUntilTheGapIsAccepted(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.Produce("t", 0, "d", "e")
		p.from.Produce("t", 0, "f")
		p.from.Produce("t", 1, "other")
		p.from.deleteRecords("t", 5)
		acceptAll := func(string) bool { return true }
		p.config.AcceptGap = acceptAll // It does not cover a gap that nobody has seen.
		p.fails(once, "t-0")
		p.config.AcceptGap = nil
		expect(p, "cause", p.cause("t"), core.CauseExpired)
		expect(p, "copy", p.to.values("t"), "a b c")
		p.expectCopy("t", 1)
		p.fails(mirror.Promote, "t-0")

		p.start()
		expect(p, "lag", p.status("t").Lag, 3)
		p.from.Produce("t", 0, "more")
		await(p, "lag", 4, func() int64 { return p.status("t").Lag })
		p.config.AcceptGap = acceptAll
		p.succeeds(once)
		p.expectCopy("t", 0)
		p.from.Produce("t", 0, "g")
		p.awaitCopy("t", 0)
		expect(p, "cause", p.cause("t"), "")
	})
}

// withPassedGap runs a test after a mirror has accepted a gap, and was killed before its checkpoint.
func withPassedGap(t *testing.T, test func(*pair)) {
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.Produce("t", 0, "expired")
		p.from.Produce("t", 0, "beyond")
		p.from.deleteRecords("t", 4)
		p.fails(once, "t-0")
		p.config.AcceptGap = func(string) bool { return true }
		p.fails(p.killedAfterAppending("beyond"), "")
		test(p)
	})
}

func TestStop_ThatHasEndedExcusesNoOtherGap(t *testing.T) {
	t.Parallel()
	withPassedGap(t, func(p *pair) {
		p.from.Produce("t", 0, "unseen")
		p.from.deleteRecords("t", 6)
		p.fails(once, "offsets 5 to 5")
		p.awaitNotice("An earlier run has passed the gap in t-0")
		expect(p, "cause", p.cause("t"), core.CauseExpired)
	})
}

func TestStop_ThatHasEndedHidesNoRecreation(t *testing.T) {
	t.Parallel()
	withPassedGap(t, func(p *pair) {
		p.from.deleteTopic("t")
		p.from.CreateTopic("t", 2, 1)
		expect(p, "cause", p.succeeds(mirror.Status).Topics[0].Partitions[0].Cause, core.CauseRecreated)
	})
}

func TestStop_EndsWithTheAppendThatPassesTheGap(t *testing.T) {
	t.Parallel()
	withPassedGap(t, func(p *pair) {
		p.config.AcceptGap = nil
		expect(p, "cause", p.cause("t"), "")
		p.succeeds(mirror.Promote)
		expect(p, "copy", p.to.values("t"), "beyond")
	})
}

// killedAfterAppending returns a run that ends before it has written the checkpoint of a value.
func (p *pair) killedAfterAppending(value string) command {
	appended := false
	return p.killedAt(once, func(key kmsg.Key, request []byte) bool {
		fatal := appended && key == kmsg.Produce
		appended = appended || bytes.Contains(request, []byte(value))
		return fatal
	})
}

func TestStop_DamageEndsOnceTheSourceIsRepaired(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.Produce("t", 0, "fragile")
		intact := p.config.Source
		p.config.Source = p.from.ClientOptions(kgo.Dialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := p.from.Net.Host(clustertest.ClientHost).Dial(ctx, addr)
			return damagingConn{conn}, err
		}))
		for range 2 {
			p.fails(once, "damaged")
			expect(p, "cause", p.cause("t"), core.CauseCorrupt)
		}
		p.config.Source = intact
		p.succeeds(once)
		p.expectCopy("t", 0)
		expect(p, "cause", p.cause("t"), "")
	})
}

type damagingConn struct{ net.Conn }

func (c damagingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if i := bytes.Index(b[:n], []byte("fragile")); i >= 0 {
		b[i] ^= 1
	}
	return n, err
}

// loseTail lets a replica of the topic u lead that has missed what happens during meanwhile.
func (s *site) loseTail(leader, follower int32, meanwhile func()) {
	s.Node(follower).Stop()
	meanwhile()
	s.Node(leader).Stop()
	s.Node(follower).Start()
	s.AwaitPartition("u", 0, func(p clustertest.Partition) bool { return p.LeaderID == follower })
}

func withUncleanSource(t *testing.T, test func(*pair)) {
	withBrokers(t, 3, 1, func(p *pair) {
		p.from.CreateTopicOn("u", []int32{2, 3}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		p.from.Produce("u", 0, "kept")
		p.only("u")
		p.succeeds(once)
		test(p)
	})
}

func TestStop_TruncatedOutlastsTheEvidence(t *testing.T) {
	t.Parallel()
	withUncleanSource(t, func(p *pair) {
		p.from.loseTail(2, 3, func() {
			p.from.Produce("u", 0, "lost")
			p.succeeds(once)
		})
		expect(p, "seen by status", strings.Contains(p.succeeds(mirror.Status).Topics[0].Problem, "truncated"), true)
		p.fails(once, "u-0")
		p.from.Produce("u", 0, "other")
		p.from.Produce("u", 0, "more")
		p.from.deleteRecords("u", 2)
		p.from.commit("g", "u", 3, 0)
		p.config.AcceptGap = func(string) bool { return true }
		p.fails(once, "u-0")
		expect(p, "cause", p.cause("u"), core.CauseTruncated)
		expect(p, "copy", p.to.values("u"), "kept lost")
		expect(p, "group", p.to.committed("g", "u").At, 0)
	})
}

func TestStop_ReplacedAfterTheCheckpoint(t *testing.T) {
	t.Parallel()
	withUncleanSource(t, func(p *pair) {
		p.from.loseTail(2, 3, func() {
			p.from.Produce("u", 0, "lost")
			p.fails(p.killedAfterAppending("lost"), "")
		})
		p.from.Produce("u", 0, "other")
		p.from.Produce("u", 0, "more")
		p.fails(once, "u-0")
		expect(p, "cause", p.cause("u"), core.CauseDiffers)
		expect(p, "copy", p.to.values("u"), "kept lost")
	})
}

func TestStop_DeletedAndRecreated(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.deleteTopic("t")
		p.fails(once, "deleted")
		expect(p, "cause", p.cause("t"), core.CauseDeleted)
		p.start()
		p.from.CreateTopic("t", 1, 1, "retention.ms=1000000")
		p.from.Produce("t", 0, "1", "2", "3", "4")
		await(p, "cause", core.CauseRecreated, func() core.Cause { return p.cause("t") })
		expect(p, "copy", p.to.values("t"), "a b c")
		expect(p, "retention", p.to.setting("t", "retention.ms"), "604800000")
		p.to.deleteTopic("t")
		p.awaitCopy("t", 0)
		expect(p, "cause", p.cause("t"), "")
	})
}

var eagerCompaction = []string{
	"cleanup.policy=compact", "segment.ms=1000", "delete.retention.ms=8000", "min.cleanable.dirty.ratio=0",
}

// overwriteUntilCompacted writes one key for longer than eagerCompaction keeps tombstones.
func (p *pair) overwriteUntilCompacted(topic string) {
	producer := p.from.Producer()
	for i := range 8 {
		p.from.check(nil, p.from.send(producer, topic, "k", fmt.Sprint(i)))
		time.Sleep(2 * time.Second)
	}
	await(p, "compacted", true, func() bool { return len(p.from.Records(topic, 0)) <= 2 })
}

func TestStop_CompactedForTooLong(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopic("c", 1, 1, eagerCompaction...)
		p.overwriteUntilCompacted("c")
		p.succeeds(once)
		p.expectCopy("c", 0)
		p.overwriteUntilCompacted("c")
		p.fails(once, "c-0")
		expect(p, "cause", p.cause("c"), core.CauseCompacted)
		p.config.AcceptGap = func(string) bool { return true }
		p.succeeds(once)
		expect(p, "offsets", p.to.offsets("c", 0), p.from.offsets("c", 0))
	})
}

func TestStop_DestinationHasOtherRecords(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopic("used", 1, 1)
		p.to.CreateTopic("used", 1, 1)
		p.to.Produce("used", 0, "mine")
		p.to.CreateTopic("t", 1, 1)
		p.fails(once, "other records")
		p.expectCopy("t", 0)
		p.fails(mirror.Promote, "used")
		expect(p, "status", p.succeeds(mirror.Status).Topics[1].State, mirror.StateRefused)
		p.to.Produce("used", 0, "too")
		expect(p, "the topic", p.to.values("used"), "mine too")
	})
}

func TestSecondSource_LeavesTheFirstOnesTopicsAlone(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		other := newSite(p.T, otherID, 1)
		other.CreateTopic("t", 2, 1)
		other.CreateTopic("u", 1, 1)
		p.config.Source = other.ClientOptions()
		p.fails(mirror.Promote, sourceID)
		p.fails(once, sourceID)
		expect(p, "cause", p.cause("t"), "")
		p.config.Source = nil
		p.fails(mirror.Failover, "different clusters")
		p.config.Source = p.from.ClientOptions()
		p.succeeds(mirror.Promote)
		p.succeeds(mirror.Promote)
		expect(p, "the other's topic", p.status("u").State, mirror.StateMirroring)
	})
}

func TestRun_CopiesAgainWhatTheDestinationLost(t *testing.T) {
	t.Parallel()
	withBrokers(t, 1, 3, func(p *pair) {
		p.from.CreateTopic("u", 1, 1, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		p.from.Produce("u", 0, "kept")
		p.to.CreateTopicOn("u", []int32{2, 3})
		p.only("u")
		p.start()
		p.awaitCopy("u", 0)
		p.to.loseTail(2, 3, func() {
			p.from.Produce("u", 0, "lost")
			p.awaitCopy("u", 0)
			time.Sleep(5 * time.Second)
		})
		p.awaitNotice("has lost the offsets 1 to 1")
		p.awaitCopy("u", 0)
	})
}

// withLostCopy runs a test after the destination has lost offset 1 of the topic u, but not its checkpoint.
func withLostCopy(t *testing.T, settings []string, test func(*pair)) {
	withBrokers(t, 1, 3, func(p *pair) {
		settings = append(settings, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		p.from.CreateTopic("u", 1, 1, settings...)
		p.to.CreateTopicOn("u", []int32{2, 3})
		p.only("u")
		producer := p.from.Producer()
		p.from.check(nil, p.from.send(producer, "u", "k", "kept"))
		p.succeeds(once)
		p.to.loseTail(2, 3, func() {
			p.from.check(nil, p.from.send(producer, "u", "k", "lost"))
			p.succeeds(once)
		})
		test(p)
	})
}

func TestStop_ExpiredBelowTheCheckpoint(t *testing.T) {
	t.Parallel()
	withLostCopy(t, nil, func(p *pair) {
		p.from.deleteRecords("u", 2)
		p.fails(once, "offsets 1 to 1")
		expect(p, "cause", p.cause("u"), core.CauseExpired)
		report, err := mirror.Promote(p.Context(), p.config)
		expect(p, "refused", errors.Is(err, mirror.ErrStopped), true)
		expect(p, "end", report.Topics[0].Partitions[0].End, 1)
	})
}

func TestStop_CompactedBelowTheCheckpoint(t *testing.T) {
	t.Parallel()
	withLostCopy(t, eagerCompaction, func(p *pair) {
		p.overwriteUntilCompacted("u")
		p.fails(once, "u-0")
		expect(p, "cause", p.cause("u"), core.CauseCompacted)
	})
}
