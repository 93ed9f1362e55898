//go:build long

package mirror_test

import (
	"cmp"
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func rehearse(ctx context.Context, config mirror.Config) (mirror.Report, error) {
	config.DryRun = true
	return mirror.Failover(ctx, config)
}

// verdict fails when `kalda mirror status` does.
func verdict(ctx context.Context, config mirror.Config) (mirror.Report, error) {
	report, err := mirror.Status(ctx, config)
	return report, cmp.Or(err, report.Verdict())
}

func withoutSource(run command) command {
	return func(ctx context.Context, config mirror.Config) (mirror.Report, error) {
		config.Source = nil
		return run(ctx, config)
	}
}

func TestFailover_RehearsalKeepsTheStandby(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		end := p.from.begin("t", "open")
		p.start()
		time.Sleep(15 * time.Second)
		got := p.succeeds(withoutSource(rehearse)).Topics[0]
		expect(p, "state", got.State, mirror.StateMirroring)
		expect(p, "transactions that it would abort", got.Aborted, 1)
		end(kgo.TryCommit)
		p.awaitCopy("t", 0)
		expect(p, "records", p.to.values("t"), "a b c open")
	})
}

func TestFailover_BesideALiveSourceIsReported(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.start()
		p.awaitCopy("t", 0)
		p.succeeds(withoutSource(mirror.Failover))
		time.Sleep(15 * time.Second)
		p.fails(withoutSource(verdict), "has no standby")
		p.fails(rehearse, "no standby")
		p.from.Produce("t", 0, "d")
		p.fails(verdict, "not copied before the failover")

		p.to.deleteTopic("t")
		p.awaitCopy("t", 0)
		p.succeeds(verdict)
	})
}

func TestFailover_RenewsPositions(t *testing.T) {
	t.Parallel()
	for _, idle := range []time.Duration{40 * time.Second, 90 * time.Second} {
		withPair(t, func(p *pair) {
			p.to = newSite(p.T, otherID, 1, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000")
			p.config.Destination = p.to.ClientOptions()
			p.from.commit("g", "t", 2, 0)
			p.succeeds(once)
			time.Sleep(idle)
			p.succeeds(withoutSource(mirror.Failover))
			time.Sleep(40 * time.Second)
			expect(p, "position", p.to.committed("g", "t").At, 2)
		})
	}
}

func TestFailover_KeepsRecordsThatWouldExpire(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		idle          time.Duration
		stopped, keep bool
		least, most   int
	}{
		"current":   {least: 100_000, most: 100_000},
		"behind":    {idle: 30 * time.Second, least: 130_000, most: 140_000},
		"outdated":  {idle: 2 * time.Minute, least: -1, most: -1},
		"stopped":   {stopped: true, least: -1, most: -1},
		"on demand": {stopped: true, keep: true, least: 100_000, most: 100_000},
	} {
		withPair(t, func(p *pair) {
			p.from.set("t", "retention.ms", "100000")
			p.succeeds(once)
			if tc.stopped {
				p.from.deleteTopic("t")
			}
			time.Sleep(tc.idle)
			p.config.KeepRetention = tc.keep
			p.succeeds(mirror.Failover)
			got, err := strconv.Atoi(p.to.setting("t", "retention.ms"))
			if err != nil || got < tc.least || got > tc.most {
				p.Errorf("%s: retention.ms is %d, %v", name, got, err)
			}
		})
	}
}

func TestStatus_FailsForRecordsInAPartitionAddedAfterThePromotion(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		expect(p, "verdict", p.succeeds(mirror.Promote).Verdict(), nil)
		p.succeeds(verdict)
		p.from.check(p.from.admin.UpdatePartitions(p.Context(), 3, "t"))
		p.from.Produce("t", 2, "x", "y")
		p.fails(verdict, "after the promotion")
		expect(p, "lag", p.succeeds(mirror.Status).Topics[0].Lag, 2)
	})
}

func TestStatus_FailsForWhatIsSelectedAndNotCopied(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		p.from.CreateTopic("late", 1, 1)
		time.Sleep(time.Minute)
		p.succeeds(verdict) // Nobody has asked for the new topic, or for a running mirror.
		p.config.Expected = func(string) bool { return true }
		p.fails(verdict, "late (it has no copy")

		stop := p.start()
		time.Sleep(15 * time.Second)
		p.succeeds(verdict)
		stop()
		time.Sleep(time.Minute)
		p.fails(verdict, "no longer running")
		p.fails(rehearse, "no longer running")
	})
}
