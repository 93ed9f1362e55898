//go:build long

package mirror_test

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	core "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

var quickCompaction = []string{
	"cleanup.policy=compact", "segment.ms=1000", "delete.retention.ms=4000", "min.cleanable.dirty.ratio=0",
}

// A first copy begins with the very records that expire next.
func TestRetention_DoesNotStopAFirstCopy(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		for range 20 {
			p.from.Produce("t", 0, strings.Repeat("x", 20_000))
		}
		p.config.Rate = 20_000
		stop := p.start()
		await(p, "begun", true, func() bool { return p.to.offsets("t", 0).HighWatermark > 0 })
		p.from.deleteRecords("t", 15)
		p.awaitNotice("Passed over")
		p.awaitCopy("t", 0)

		for range 20 {
			p.from.Produce("t", 0, strings.Repeat("x", 20_000))
		}
		p.from.deleteRecords("t", 42)
		p.awaitNotice("Stopped t-0")
		stop()
		expect(p, "cause after the first copy", p.cause("t"), core.CauseExpired)
	})
}

func TestRetention_CopyKeepsWhatTheSourceKeeps(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.to = newSite(p.T, otherID, 1, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1")
		p.config.Destination = p.to.ClientOptions()
		p.from.set("t", "retention.ms", "20000")
		p.succeeds(once)
		p.from.set("t", "retention.ms", "-1")
		time.Sleep(30 * time.Second)
		p.succeeds(mirror.Promote)
		p.expectCopy("t", 0)
	})
}

func TestRetention_OfTheSourceFreesAFullDestination(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.to = newSite(p.T, otherID, 1, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1")
		p.config.Destination = p.to.ClientOptions()
		p.from.set("t", "segment.bytes", "1048576")
		value := make([]byte, 600_000)
		rand.Read(value)
		p.start()
		for range 4 {
			p.from.Produce("t", 0, string(value))
			p.awaitCopy("t", 0)
		}
		disk := p.to.Node(1).Disk
		disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes})
		p.from.Produce("t", 0, string(value))
		time.Sleep(5 * time.Second)
		expect(p, "end on the full disk", p.to.offsets("t", 0).HighWatermark, 7)
		p.from.deleteRecords("t", 6)
		p.awaitCopy("t", 0)
	})
}

// The source removes an aborted record and its marker. The producer's next marker would commit the copy's.
func TestCompaction_AcceptedGapCommitsNoAbortedRecord(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopic("c", 1, 1, quickCompaction...)
		producer := p.from.Producer(kgo.TransactionalID("id"))
		p.from.check(nil, producer.BeginTransaction())
		p.from.check(nil, p.from.send(producer, "c", "a", "aborted"))
		p.succeeds(once)
		p.from.check(nil, producer.EndTransaction(p.Context(), kgo.TryAbort))
		for range 12 {
			time.Sleep(2 * time.Second)
			p.from.check(nil, producer.BeginTransaction())
			p.from.check(nil, p.from.send(producer, "c", "k", "committed"))
			p.from.check(nil, producer.EndTransaction(p.Context(), kgo.TryCommit))
		}
		p.fails(once, "c-0")
		p.config.AcceptGap = func(string) bool { return true }
		once(p.Context(), p.config)
		expect(p, "records", p.to.values("c"), "")
		p.fails(once, "inside a transaction")
		p.to.deleteTopic("c")
		p.succeeds(once)
	})
}

func TestCompaction_IdleTopicSurvivesPausesAndRollingRestarts(t *testing.T) {
	t.Parallel()
	withBrokers(t, 3, 1, func(p *pair) {
		p.from.CreateTopicOn("c", []int32{2, 3}, quickCompaction...)
		producer := p.from.Producer()
		for _, value := range []string{"a", "b", "c"} {
			p.from.check(nil, p.from.send(producer, "c", "k", value))
			time.Sleep(2 * time.Second)
		}
		p.only("c")
		for range 2 {
			p.succeeds(once)
			time.Sleep(10 * time.Second)
		}
		p.start()
		for _, id := range []int32{2, 3} {
			time.Sleep(5 * time.Second)
			p.from.Node(id).Stop()
			p.from.Node(id).Start()
			p.from.AwaitISR("c", 0, 2, 3)
		}
		p.from.check(nil, p.from.send(producer, "c", "k", "d"))
		p.succeeds(mirror.Promote)
		expect(p, "offsets", p.to.offsets("c", 0), p.from.offsets("c", 0))
	})
}
