package fetcher

import (
	"math/rand/v2"
	"time"

	"github.com/kalda/kalda/internal/disk/seglog"
)

// While the quota is exceeded, a throttled partition pauses for a random number of steps. If all resumed at
// once, they would be copied in one large response, and the in-sync partitions of the same fetcher would wait
// for it.
const (
	throttleStep  = 10 * time.Millisecond
	throttleSteps = 10
)

// isThrottled reports whether the replication quota may delay a partition's fetches.
func (f *fetcher) isThrottled(fo *follower) bool {
	return fo.p.FollowerThrottled() && !fo.p.Role().InISR(f.cfg.NodeID) &&
		time.Since(fo.caughtUpAt) > f.cfg.MaxLag
}

// throttlePause ends on a multiple of throttleStep, which bounds the rounds that paused partitions cause.
func throttlePause(now time.Time) time.Duration {
	return now.Truncate(throttleStep).Add(time.Duration(1+rand.IntN(throttleSteps)) * throttleStep).Sub(now)
}

// pace keeps a throttled copy from using the network and the disk in bursts, which would delay producers. The
// partition has just received that many bytes, for a request that was sent at the given time.
func (f *fetcher) pace(fo *follower, bytes int, sent time.Time) {
	// A pause can last minBackoff even if it should be shorter, so short ones are left to add up.
	if wait := time.Until(f.cfg.Throttle.Pace(bytes, sent)); wait >= minBackoff {
		f.pause(fo, wait)
		f.startWriteback(fo.p.Log())
	}
}

// startWriteback has its own goroutine, so that in-sync partitions do not wait for the disk. It does nothing
// while the previous one runs: a later call or the next checkpoint covers those bytes.
func (f *fetcher) startWriteback(log *seglog.Log) {
	select {
	case f.writeback <- struct{}{}:
		go func() {
			log.StartWriteback()
			<-f.writeback
		}()
	default:
	}
}
