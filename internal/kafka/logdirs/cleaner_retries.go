package logdirs

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	// maxRetryDoublings limits the wait before a retry to 32 times log.cleaner.backoff.ms.
	maxRetryDoublings = 5
	// A single interrupted round is normal. A warning is logged after this many unfinished rounds in a row.
	failuresBeforeWarning = 3
	// The headroom is the disk space that a round leaves free for appends. maxHeadroom is its upper limit, and
	// it is halved after each failed round, at most maxHeadroomHalvings times. See cleanerSpaceCheck.
	maxHeadroom         = 256 << 20
	maxHeadroomHalvings = 3
)

// errNoSpace ends a round or a move before it fills the disk. No write has failed, so the directory is not
// marked as full.
var errNoSpace = errors.New("too little free space")

// retryState describes a log whose last round did not finish.
type retryState struct {
	failures      int       // consecutive unfinished rounds
	notBefore     time.Time // the earliest start of the next round
	noSpaceLogged bool
}

// retryPause returns the wait after consecutive failures of a round or a move.
func retryPause(first time.Duration, failures int) time.Duration {
	return clock.Backoff{First: first, Max: math.MaxInt64}.Pause(min(failures, 1+maxRetryDoublings))
}

// scheduleRetry records a round that failed after it had run for the duration took. The round's log is still
// the dirtiest, so two rules keep that log from taking all of the cleaner's time. First, the log waits before
// its retry, longer after each failure. Second, for a period as long as the failed round took, logs without a
// failure are preferred to all logs with one.
func (c *cleaner) scheduleRetry(j *cleaningJob, err error, took, backoff time.Duration) {
	now, next := time.Now(), j.retry
	next.failures++
	next.notBefore = now.Add(retryPause(backoff, next.failures))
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
	if until := now.Add(backoff).Add(max(took, backoff)); until.After(c.deprioritizeRetriesUntil) {
		c.deprioritizeRetriesUntil = until
	}
	for p := range c.retries { // A removed partition's round may fail after forget has run.
		if c.set.cfg.Table().TopicByID(p.ID()).Partition(p.Number()) != p {
			delete(c.retries, p)
		}
	}
}

func (c *cleaner) retryOf(p *partition.Partition) retryState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retries[p]
}

func (c *cleaner) clearRetry(p *partition.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.retries, p)
}

// cleanerSpaceCheck returns the free-space check that precedes each write of one round. The size of a round's
// output is not known in advance, so the round runs until a write would leave less than the headroom free.
// The headroom is at most half of what is free now, so that a log that shrinks a lot can still be compacted
// on a nearly full disk. Each failed round halves the headroom, up to maxHeadroomHalvings times, because the
// output may fit if less space is kept free.
//
// It returns nil, for no check, if the file system reports no usable bytes. That has three possible causes,
// and none needs the check: the free space is unknown; the disk is full, so the round's write fails without
// taking space from appends; or the process may use the blocks that are reserved for root.
func (d *Dir) cleanerSpaceCheck(failures int) func(n int64) error {
	total, usable := d.watchedFS.Space(d.path)
	if usable <= 0 {
		return nil
	}
	headroom := min(total/32, maxHeadroom, usable/2) >> min(failures, maxHeadroomHalvings)
	fits := func(n int64) bool {
		_, usable := d.watchedFS.Space(d.path)
		return usable < 0 || usable-n >= headroom
	}
	return func(n int64) error {
		// Segments that this round has replaced stay on disk for file.delete.delay.ms. If space is short, they are
		// deleted now.
		if fits(n) || d.disk.PurgeDeletedNow() && fits(n) {
			return nil
		}
		return fmt.Errorf("%w in %s: %d bytes were free, of which %d are reserved for appends",
			errNoSpace, d.path, usable, headroom)
	}
}
