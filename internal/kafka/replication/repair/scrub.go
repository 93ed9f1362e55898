package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	scrubStep = 1 << 20  // bytes between pauses
	seekCost  = 64 << 10 // the least that a step counts for, so that many small logs are paced too
)

// dirScrub is the scrub of one log directory. Each has its own goroutine, so that a disk that is large, slow
// or hung does not hold up the others.
type dirScrub struct {
	*repairer
	dir *logdirs.Dir

	rate    int64 // bytes per second
	unpaced int64 // the bytes since the last pause

	passTime time.Duration // how long the last pass took
	// pacedTime is how long the last pass takes at its rate, or the running one if that is longer. allPasses is
	// the sum of that over all directories. It leaves out the reads, so that a slow disk delays no other scrub.
	pacedTime time.Duration
	allPasses *atomic.Int64
}

// run verifies the directory's replicated logs again and again. Fetches are sent straight from the file, so
// without it only a consumer would notice damage, perhaps after the last good copy has gone.
func (s *dirScrub) run(ctx context.Context) {
	if !clock.Sleep(ctx.Done(), checkInterval/2) {
		return
	}
	for {
		parts := slices.DeleteFunc(slices.Collect(s.Table().Replicated), s.isUnavailable)
		if !s.chooseRate(ctx, parts) || !s.pass(ctx, parts) || !s.rest(ctx) {
			return
		}
	}
}

// isUnavailable reports whether a partition is offline or in another directory.
func (s *dirScrub) isUnavailable(p *partition.Partition) bool {
	return p.Offline() || logdirs.DirOf(p) != s.dir
}

// chooseRate sets the rate by the size of the logs. Like the other steps, it returns false if ctx ends.
func (s *dirScrub) chooseRate(ctx context.Context, parts []*partition.Partition) bool {
	s.rate, s.unpaced = s.Scrub.BaseRate, 0
	if s.Scrub.Fixed {
		return true
	}
	var bytes int64
	for _, p := range parts {
		if s.isUnavailable(p) || p.LEO() == 0 {
			continue
		}
		log := p.Log()
		if !log.Loaded() && !s.pace(ctx, seekCost) { // Size loads it.
			return false
		}
		size, _ := log.Size() // The pass reports a log that cannot be loaded.
		bytes += size
	}
	s.rate = s.Scrub.Rate(bytes)
	return true
}

// pass verifies each log once.
func (s *dirScrub) pass(ctx context.Context, parts []*partition.Partition) bool {
	began, paced := time.Now(), time.Duration(0)
	for _, i := range rand.Perm(len(parts)) { // so that frequent restarts do not starve the last ones
		p := parts[i]
		for at, end := batch.Offset(0), p.LEO(); at < min(end, p.LEO()) && !s.isUnavailable(p); {
			var read int64
			at, read = s.scrub(p, at)
			cost := max(read, seekCost)
			if !s.pace(ctx, cost) {
				return false
			}
			paced += s.timeFor(cost)
			s.setPacedTime(max(s.pacedTime, paced))
		}
	}
	s.setPacedTime(paced)
	s.passTime = time.Since(began)
	return true
}

// pace pauses after each scrubStep. The time of the reads comes on top, so a busy disk is read more slowly.
func (s *dirScrub) pace(ctx context.Context, bytes int64) bool {
	s.unpaced += bytes
	if s.unpaced < scrubStep {
		return true
	}
	pause := s.timeFor(s.unpaced)
	s.unpaced = 0
	return clock.Sleep(ctx.Done(), pause)
}

// timeFor returns how long so many bytes take at the scrub's rate.
func (s *dirScrub) timeFor(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / float64(s.rate) * float64(time.Second))
}

func (s *dirScrub) setPacedTime(d time.Duration) {
	s.allPasses.Add(int64(d - s.pacedTime))
	s.pacedTime = d
}

// rest waits for the next pass. The wait grows while the passes of other directories go on.
func (s *dirScrub) rest(ctx context.Context) bool {
	for rested := time.Duration(0); ; {
		others := time.Duration(s.allPasses.Load()) - s.pacedTime
		due := s.Scrub.Rest(s.passTime, s.passTime+others)
		if due <= rested {
			return true
		}
		if !clock.Sleep(ctx.Done(), due-rested) {
			return false
		}
		rested = due
	}
}

// scrub verifies one step of a log. The log reports the damage that it finds.
func (r *repairer) scrub(p *partition.Partition, from batch.Offset) (next batch.Offset, read int64) {
	log := p.Log()
	if from < log.LocalStart() && log.FirstSegmentBase() < log.LocalStart() {
		next, read, _ = log.ScrubDeleted(from, scrubStep) // Nobody needs a repair of deleted records.
		return next, read
	}
	from = max(from, log.LocalStart())
	next, read, err := log.Scrub(from, scrubStep)
	if isBeyondRepair(err) { // A second look rules out a truncation that ran at the same time.
		next, read, err = log.Scrub(from, scrubStep)
	}
	if err == nil && read > 0 {
		err = checkLeaderEpochs(p, log, from, next)
	}
	if isBeyondRepair(err) {
		r.Dirs.MarkUnreadable(p, log, from, err)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, seglog.ErrClosed) { // else deleted
		r.limitedLog.Error("cannot verify the checksums of a log", "partition", p.String(), "offset", from, "error", err)
	}
	return next, read
}

// scrubUnlessStalled is scrub for repairLoop, which serves all directories and must not wait for a hung one.
func (r *repairer) scrubUnlessStalled(p *partition.Partition, from batch.Offset) (batch.Offset, int64) {
	type result struct {
		next batch.Offset
		read int64
	}
	step, ok := partition.UnlessStalled(func() result {
		next, read := r.scrub(p, from)
		return result{next, read}
	}, p.Dir())
	if !ok {
		return from, 0
	}
	return step.next, step.read
}

// isBeyondRepair reports whether Scrub has met damage that it cannot confine to a hole.
func isBeyondRepair(err error) bool {
	return errors.Is(err, seglog.ErrCorrupt) || errors.Is(err, io.ErrUnexpectedEOF)
}

func latestPossibleEpoch(p *partition.Partition, log *seglog.Log) batch.Epoch {
	latest, _ := log.LatestEpoch() // The callers have read from the log, so it is loaded.
	return max(latest, batch.Epoch(p.LeaderEpoch()))
}

// checkLeaderEpochs finds a batch in the offsets [from, to) whose leader epoch has never existed. No checksum
// covers that field, and followers refuse such a batch.
func checkLeaderEpochs(p *partition.Partition, log *seglog.Log, from, to batch.Offset) (damage error) {
	_ = log.VisitHeaders(from, func(v batch.View) error {
		if v.BaseOffset() >= to {
			return io.EOF
		}
		if v.LeaderEpoch() > latestPossibleEpoch(p, log) && !log.InHole(v.BaseOffset()) {
			damage = fmt.Errorf("%w: the leader epoch at offset %d is too high", seglog.ErrCorrupt, v.BaseOffset())
		}
		return damage
	})
	return damage
}

const (
	// maxFollowerSteps bounds the steps for one stuck follower. They cover a fetch of about 30 MiB.
	maxFollowerSteps = 32
	// followerBudget bounds the bytes of one round. A follower that is cut off lags everywhere.
	followerBudget = 8 * scrubStep
)

// followerCheck is how far the log has been verified from a lagging follower's offset.
type followerCheck struct {
	steps     int
	next      batch.Offset
	fetchedAt time.Time // the latest fetch from that offset
	retrying  bool      // There was a fetch in the last round, so the follower is not merely cut off.
}

// rank is lower for the checks that go first.
func (c followerCheck) rank() int {
	if c.retrying {
		return c.steps
	}
	return maxFollowerSteps + c.steps
}

// checkStuckFollowers verifies one more step of what a follower has not got past since the previous round.
// Followers refuse a bad checksum, and the protocol gives them no way to say so. Apache's refuse the whole
// response, so the damage may lie well after their offset.
func (r *repairer) checkStuckFollowers() {
	lagging := map[position]followerCheck{}
	for p := range r.Table().Replicated {
		for _, f := range p.LaggingFollowers() {
			at := position{p, f.LogEnd}
			if other, ok := lagging[at]; ok && other.fetchedAt.After(f.FetchedAt) {
				continue
			}
			check, stuck := r.lagging[at]
			if !stuck {
				check.next = f.LogEnd
			}
			check.retrying, check.fetchedAt = f.FetchedAt.After(check.fetchedAt), f.FetchedAt
			lagging[at] = check
		}
	}
	var due []position
	for at, check := range lagging {
		if at.partition.IsOnHungDisk() {
			continue // A step would verify nothing, so it must not count.
		}
		if _, stuck := r.lagging[at]; stuck && check.steps < maxFollowerSteps {
			due = append(due, at)
		}
	}
	slices.SortFunc(due, func(a, b position) int { return lagging[a].rank() - lagging[b].rank() })
	for budget := int64(followerBudget); budget > 0 && len(due) > 0; due = due[1:] {
		check := lagging[due[0]]
		next, read := r.scrubUnlessStalled(due[0].partition, check.next)
		check.steps, check.next = check.steps+1, next
		lagging[due[0]] = check
		budget -= max(read, seekCost)
	}
	r.lagging = lagging
}

// maxConsumerChecks is how many partitions checkSlowestConsumers picks in one round.
const maxConsumerChecks = 4

// checkSlowestConsumers verifies one step from the lowest offset that was fetched. A consumer cannot get past
// a bad checksum and cannot report it, and the scrub of a large disk may take days to get there.
func (r *repairer) checkSlowestConsumers() {
	var fetched []*partition.Partition
	for p := range r.Table().Partitions() { // Without another replica, damage is still logged and withheld.
		if p.Damage.LowestRead() >= 0 && !p.Offline() {
			fetched = append(fetched, p)
		}
	}
	for _, i := range rand.Perm(len(fetched))[:min(len(fetched), maxConsumerChecks)] {
		p := fetched[i]
		from := p.Damage.LowestRead()
		p.Damage.ForgetReads()
		if next, read := r.scrubUnlessStalled(p, from); read < scrubStep {
			r.scrubUnlessStalled(p, next) // A step ends before damage, and the next one reports it.
		}
	}
}
