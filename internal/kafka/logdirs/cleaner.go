package logdirs

import (
	"crypto/rand"
	"encoding/binary"
	"math"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/compact"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// cleaner compacts the logs whose topics ask for it. It has log.cleaner.threads workers; each takes the log
// that needs it most, cleans it (see cleaning.go), and backs off when there is none.
type cleaner struct {
	set     *Set
	seed    [2]uint64 // of the tables of keys: secret, so that nobody makes keys that collide
	limiter rateLimiter

	picking sync.Mutex // held while a log is chosen: one worker does it at a time

	mu   sync.Mutex
	live int // workers
	busy map[*partition.Partition]bool
	// retentionDue holds the busy logs that a retention check has skipped.
	retentionDue map[*partition.Partition]bool
	// retries holds the logs whose last round did not finish. Until retriesYieldUntil, all other logs go first.
	retries           map[*partition.Partition]retry
	retriesYieldUntil time.Time
	// that couldn't be cleaned and aren't tried again, with their bytes
	uncleanable map[*partition.Partition]int64
	holds       map[*partition.Partition]hold
	last        time.Time // when a log was chosen last
}

// cleanerSettings are the keys that may change while the broker runs.
type cleanerSettings struct {
	threads int     // log.cleaner.threads
	memory  int64   // of each worker's table: log.cleaner.dedupe.buffer.size
	load    float64 // log.cleaner.io.buffer.load.factor
	buffer  int     // log.cleaner.io.buffer.size, of each worker
	rate    float64 // log.cleaner.io.max.bytes.per.second
	backoff time.Duration
}

func (c *cleaner) init(s *Set) {
	c.set = s
	var seed [16]byte
	_, _ = rand.Read(seed[:]) // never fails
	c.seed = [2]uint64{binary.LittleEndian.Uint64(seed[:]), binary.LittleEndian.Uint64(seed[8:])}
	c.busy, c.uncleanable = map[*partition.Partition]bool{}, map[*partition.Partition]int64{}
	c.holds, c.last = map[*partition.Partition]hold{}, time.Now()
	c.retentionDue, c.retries = map[*partition.Partition]bool{}, map[*partition.Partition]retry{}
}

func (c *cleaner) settings() cleanerSettings {
	s := cleanerSettings{
		threads: 1, memory: 128 << 20, load: 0.9, buffer: 512 << 10, rate: math.MaxFloat64,
		backoff: 15 * time.Second,
	}
	if c.set.cfg.Settings != nil {
		k := c.set.cfg.Settings()
		s = cleanerSettings{
			threads: k.Int(setting.LogCleanerThreads), memory: k.Int64(setting.LogCleanerDedupeBufferSize),
			load: k.Float(setting.LogCleanerIOBufferLoadFactor), buffer: k.Int(setting.LogCleanerIOBufferSize),
			rate:    k.Float(setting.LogCleanerIOMaxBytesPerSecond),
			backoff: k.Duration(setting.LogCleanerBackoffMs),
		}
		if !k.Bool(setting.LogCleanerEnable) {
			s.threads = 0
		}
	}
	per := max(s.threads, 1)
	s.memory /= int64(per)
	s.buffer /= 2 * per // for reading and for writing
	s.backoff = max(s.backoff, 10*time.Millisecond)
	return s
}

// run keeps the number of workers at log.cleaner.threads, which may change.
func (c *cleaner) run() {
	for {
		s := c.settings()
		for c.adjustWorkers(1, s.threads) {
			c.set.wg.Go(c.work)
		}
		if !clock.Sleep(c.set.stop, min(s.backoff, time.Second)) {
			return
		}
	}
}

// adjustWorkers adds or removes one worker if that brings their number closer to want.
func (c *cleaner) adjustWorkers(by, want int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if by > 0 && c.live >= want || by < 0 && c.live <= want {
		return false
	}
	c.live += by
	return true
}

func (c *cleaner) work() {
	for {
		s := c.settings()
		if c.adjustWorkers(-1, s.threads) || c.set.stopped() {
			return
		}
		if c.cleanOne(&s) {
			continue
		}
		if c.refreshHolds(); !clock.Sleep(c.set.stop, s.backoff) {
			return
		}
	}
}

// job is a log to be cleaned.
type job struct {
	p     *partition.Partition
	log   *seglog.Log
	rules *partition.Config
	segs  *seglog.Cleaning
	state compact.State
	retry retry // zero if the log's last round finished
	compact.Range
}

// choose finds the log that needs cleaning most, nil if there is none, and takes it. Logs whose last
// round did not finish are taken in the order of their retry times instead: see scheduleRetry.
func (c *cleaner) choose(now int64, chunk int) *job {
	c.picking.Lock()
	defer c.picking.Unlock()
	var best, firstRetry *job
	var dirtiest float64
	var late int64
	c.set.each(func(p *partition.Partition) {
		if !p.Config().Log.Compact || p.Offline() || !c.available(p) {
			return
		}
		j, err := c.plan(p, now, chunk)
		if err != nil {
			c.onError(p, err)
		}
		if j == nil {
			return
		}
		dirtiest, late = max(dirtiest, j.Ratio()), max(late, j.Late)
		switch j.retry = c.retryOf(p); {
		case !j.Due(&j.rules.Compact), time.Now().Before(j.retry.at):
		case j.retry.failures > 0:
			if firstRetry == nil || j.retry.at.Before(firstRetry.retry.at) {
				firstRetry = j
			}
		case best == nil || j.Before(&best.Range):
			best = j
		}
	})
	c.set.cfg.Metrics.MaxDirty.Set(int64(100 * dirtiest))
	c.set.cfg.Metrics.MaxCompactionDelay.Set(late / 1000)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = time.Now()
	if firstRetry != nil && (best == nil || !c.last.Before(c.retriesYieldUntil)) {
		best = firstRetry
	}
	if best != nil {
		c.busy[best.p] = true
	}
	return best
}

func (c *cleaner) available(p *partition.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, uncleanable := c.uncleanable[p]
	return !uncleanable && !c.busy[p] && c.set.moves.of(p) == nil
}

// idle reports whether no worker is cleaning p.
func (c *cleaner) idle(p *partition.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.busy[p]
}

func (c *cleaner) release(p *partition.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.busy, p)
	delete(c.retentionDue, p)
}

// deferRetention reports whether retention must skip p, because deleting a segment would end the round that
// is cleaning it. The worker then applies retention after that round. A full directory does not wait.
func (c *cleaner) deferRetention(p *partition.Partition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.busy[p] || DirOf(p).fullChecks.Load() > 0 {
		return false
	}
	c.retentionDue[p] = true
	return true
}

// applyDeferredRetention runs while p is still busy, so that no further round can begin before it.
func (c *cleaner) applyDeferredRetention(p *partition.Partition) {
	c.mu.Lock()
	due := c.retentionDue[p]
	c.mu.Unlock()
	if due && !p.Offline() && !c.set.stopped() {
		c.set.retain(p, c.set.cfg.Now().UnixMilli())
	}
}

// plan plans the cleaning of one log, or returns nil if it has nothing to clean. It rarely reads the disk.
func (c *cleaner) plan(p *partition.Partition, now int64, chunk int) (*job, error) {
	l := p.Log()
	if l.Segments() < 2 {
		return nil, nil
	}
	j := &job{p: p, log: l, rules: p.Config()}
	var err error
	if j.segs, err = l.StartCleaning(chunk); err != nil {
		return nil, err
	}
	cfg := &j.rules.Compact
	j.state = compact.State{
		Start: l.StartOffset(), End: l.EndOffset(), Stable: p.HW(), Cleaned: l.Cleaned(),
		Released: c.holdReleased(p),
	}
	infos := j.segs.Segments()
	j.state.Segments = make([]compact.Segment, len(infos))
	for i, s := range infos {
		seg := compact.Segment{Base: s.Base, Size: s.Size, Index: s.Index, TimeIndex: s.TimeIndex}
		timed := cfg.MinLagMs > 0 || cfg.MaxLagMs < math.MaxInt64
		if timed && i+1 < len(infos) && infos[i+1].Base > j.state.Cleaned {
			if seg.First, seg.Largest, err = j.segs.Times(i); err != nil {
				return nil, err
			}
		}
		j.state.Segments[i] = seg
	}
	j.Range = compact.Plan(&j.state, cfg, now)
	if !j.Due(cfg) {
		return j, nil
	}
	// The last stable offset is known only once the producers are loaded.
	if err := p.LoadProducers(); err != nil {
		return nil, err
	}
	j.state.Stable = p.Bound(partition.ReadCommitted)
	j.Range = compact.Plan(&j.state, cfg, now)
	if holes := l.Holes(); len(holes) > 0 && holes[0].First >= j.Range.End {
		return nil, nil // See round.run. This hole may still be truncated, so the log is not marked uncleanable.
	}
	return j, nil
}

// Uncleanable tells, by log directory, how many logs couldn't be cleaned, and their bytes.
func (s *Set) Uncleanable() (byDir map[string][2]int64) {
	byDir = map[string][2]int64{}
	for _, d := range s.dirs {
		byDir[d.path] = [2]int64{}
	}
	c := &s.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, bytes := range c.uncleanable {
		n := byDir[DirOf(p).path]
		byDir[DirOf(p).path] = [2]int64{n[0] + 1, n[1] + bytes}
	}
	return byDir
}

// CleanersMissing is the number of configured workers that are not running.
func (s *Set) CleanersMissing() int {
	threads := s.cleaner.settings().threads
	s.cleaner.mu.Lock()
	defer s.cleaner.mu.Unlock()
	return max(threads-s.cleaner.live, 0)
}

// SinceCleanerRan is how long ago a log to clean was looked for.
func (s *Set) SinceCleanerRan() time.Duration {
	s.cleaner.mu.Lock()
	defer s.cleaner.mu.Unlock()
	return time.Since(s.cleaner.last)
}

// rateLimiter keeps all workers together below a rate.
type rateLimiter struct {
	mu    sync.Mutex
	start time.Time
	bytes float64
}

// delay counts n bytes and returns how long to pause.
func (p *rateLimiter) delay(n int, rate float64, now time.Time) time.Duration {
	if rate >= math.MaxInt64 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	const window = time.Second
	elapsed := now.Sub(p.start)
	if due := time.Duration(p.bytes / max(rate, 1) * float64(time.Second)); elapsed > max(due, window) {
		p.start, p.bytes, elapsed = now, 0, 0
	}
	p.bytes += float64(n)
	return max(time.Duration(min(p.bytes/max(rate, 1)*float64(time.Second), math.MaxInt64/2))-elapsed, 0)
}

// ResumeCleaning lets the cleaner try a log again that it gave up on, after the damage has been repaired.
func (s *Set) ResumeCleaning(p *partition.Partition) { s.cleaner.forget(p) }
