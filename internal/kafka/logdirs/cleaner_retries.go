package logdirs

import (
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// maxRetryDoublings limits the wait before a retry to 32 times log.cleaner.backoff.ms.
	maxRetryDoublings = 5
	// A single interrupted round is normal. It is logged if that many rounds in a row have not finished.
	failuresBeforeWarning = 3
	// maxHeadroom bounds the space that a round leaves for appends.
	maxHeadroom         = 256 << 20
	maxHeadroomHalvings = 3
)

// errNoSpace ends a round before it fills the disk. No write has failed, so the directory is not full.
var errNoSpace = errors.New("too little free space")

// retry describes a log whose last round did not finish.
type retry struct {
	failures      int       // rounds in a row
	at            time.Time // the earliest start of the next round
	noSpaceLogged bool
}

// scheduleRetry records a round that failed after running for took. Its log is still the dirtiest, so two
// rules keep it from taking all the cleaner's time. The log waits, longer after each failure. And logs
// without a failure go first for as long as the round took, however many logs are failing.
func (c *cleaner) scheduleRetry(j *job, err error, took, backoff time.Duration) {
	now, next := time.Now(), j.retry
	next.at = now.Add(max(backoff, backoff<<min(next.failures, maxRetryDoublings))) // The shift may overflow.
	next.failures++
	switch {
	case errors.Is(err, errNoSpace) && !next.noSpaceLogged:
		next.noSpaceLogged = true
		c.set.log.Warn("compaction of a log waits for disk space", "partition", j.p.String(), "error", err)
	case wasInterrupted(err) && next.failures == failuresBeforeWarning:
		c.set.log.Warn("compaction of a log is interrupted repeatedly", "partition", j.p.String(), "error", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retries[j.p] = next
	// The worker may sleep for one backoff first, which does not count as time for the other logs.
	if until := now.Add(backoff).Add(max(took, backoff)); until.After(c.retriesYieldUntil) {
		c.retriesYieldUntil = until
	}
	for p := range c.retries { // The removal of a partition fails its round, which may end after forget.
		if c.set.cfg.Table().TopicByID(p.ID()).Partition(p.Number()) != p {
			delete(c.retries, p)
		}
	}
}

func (c *cleaner) retryOf(p *partition.Partition) retry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retries[p]
}

func (c *cleaner) clearRetry(p *partition.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.retries, p)
}

// cleanerSpaceCheck returns the check for each write of one round. The size of a round's output is not known
// in advance, so it runs until a write would leave less than the headroom. That is at most half of what is
// free now, so that a log which shrinks much can still be compacted on a nearly full disk. Each
// failed round halves it, up to maxHeadroomHalvings times, because the output may fit with less.
//
// It returns nil if the file system reports no usable bytes. Then they are unknown, or a write takes nothing
// from others because it fails, or the process may use blocks that are reserved for root.
func (d *Dir) cleanerSpaceCheck(failures int) func(n int64) error {
	total, usable := d.watch.Space(d.path)
	if usable <= 0 {
		return nil
	}
	headroom := min(total/32, maxHeadroom, usable/2) >> min(failures, maxHeadroomHalvings)
	fits := func(n int64) bool {
		_, usable := d.watch.Space(d.path)
		return usable < 0 || usable-n >= headroom
	}
	return func(n int64) error {
		// The segments that this round has replaced may still wait for file.delete.delay.ms.
		if fits(n) || d.disk.SweepAll() && fits(n) {
			return nil
		}
		return fmt.Errorf("%w in %s: %d bytes were free, of which %d are left for appends",
			errNoSpace, d.path, usable, headroom)
	}
}
