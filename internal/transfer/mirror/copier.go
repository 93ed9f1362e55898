package mirror

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// lastSaveTimeout bounds the wait for the checkpoints of a process that has been told to end.
	lastSaveTimeout = 5 * time.Second
	// Every topicsPerInterval topics lengthen the pause of a loop by one interval, up to maxIntervals.
	topicsPerInterval = 2000
	maxIntervals      = 5
)

// Run copies until ctx ends, and then returns no error. With Config.Once it ends by itself, and returns an
// error unless all was copied.
func Run(ctx context.Context, config Config) (Report, error) {
	s, err := openSession(config)
	if err != nil {
		return Report{}, err
	}
	defer s.close()
	until := (*copier).catchUpOnce
	if !config.Once {
		s.patience, s.followingSince = 0, time.Now()
		until = (*copier).followForEver
	}
	var report Report
	cluster, err := s.prepare(ctx)
	if err == nil {
		c := newCopier(s, cluster)
		err = c.run(ctx, func() error { return until(c, ctx) })
		report = c.report()
	}
	if !config.Once && ctx.Err() != nil {
		err = nil
	}
	return report, err
}

// copier copies the selected topics of one source.
type copier struct {
	*session
	cluster              string // the source's id
	reader               *source.Reader
	wakeResume, wakeSave chan struct{}

	heartbeatAt time.Time         // belongs to save
	probedAt    time.Time         // belongs to resume
	groupsNamed bool              // The operator has been told which groups are copied; belongs to syncGroups.
	skipped     map[string]string // why some groups are left as they are; belongs to syncGroups

	applications  applications
	shareOutcomes map[string]string // what the operator has been told; belongs to setShareGroups

	mu      sync.Mutex // never held during a request
	topics  map[string]*topic
	started bool // The topics have been compared once.
	ended   bool // Only the last checkpoints remain to be written.
	bytes   int64
}

func newCopier(s *session, cluster string) *copier {
	return &copier{
		session: s, cluster: cluster, topics: map[string]*topic{}, probedAt: time.Now(),
		wakeResume: make(chan struct{}, 1), wakeSave: make(chan struct{}, 1),
	}
}

// run copies for as long as during runs, and then writes the last checkpoints.
func (c *copier) run(ctx context.Context, during func() error) (err error) {
	c.reader, err = source.NewReader(source.Config{
		Options: c.Source, ClusterID: c.cluster, BytesPerSecond: c.Rate, Sink: c.store,
	})
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var loops sync.WaitGroup
	loops.Go(func() { c.reader.Run(running) })
	loops.Go(func() { c.repeat(running, writeCheckpoints, c.wakeSave, c.saveChanges) })
	loops.Go(func() {
		for clock.Sleep(running.Done(), heartbeatInterval) {
			c.refreshUnreadEnds(running)
		}
	})
	err = c.retry(ctx, followTopics, func() error { return c.compareTopics(ctx) })
	if err == nil {
		c.reportSourceNames(ctx)
		loops.Go(func() { c.repeat(running, followTopics, nil, c.compareTopics) })
		loops.Go(func() {
			for c.Progress != nil && clock.Sleep(running.Done(), time.Second) {
				c.Progress(c.report())
			}
		})
		_ = c.resume(ctx) // The journal's stops are checked before they count. The loop reports failures.
		loops.Go(func() { c.repeat(running, copyRecords, c.wakeResume, c.resume) })
		loops.Go(func() { c.repeat(running, auditCopies, nil, c.auditAll) })
		err = during()
	}
	stop()
	loops.Wait()
	c.ended = true
	if err != nil || ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lastSaveTimeout)
		defer cancel()
	}
	return cmp.Or(err, c.retry(ctx, writeCheckpoints, func() error { return c.save(ctx, true) }))
}

func (c *copier) followForEver(ctx context.Context) error {
	if len(c.report().Topics) == 0 {
		c.noticef("Waiting, because %v.", errNoTopics)
	}
	var loops sync.WaitGroup
	loops.Go(func() {
		c.problems.note(saveApplications, c.followApplications(ctx)) // The first records need their schemas.
		c.repeat(ctx, saveApplications, nil, c.followApplications)
	})
	loops.Go(func() { c.repeat(ctx, copyShareGroups, nil, c.syncShareGroups) })
	c.repeat(ctx, copyGroups, nil, c.syncGroups)
	loops.Wait()
	return nil
}

// repeat runs step after each pause or wake-up, until ctx ends.
func (c *copier) repeat(
	ctx context.Context, what task, wake <-chan struct{}, step func(context.Context) error,
) {
	for {
		c.mu.Lock()
		intervals := min(1+len(c.topics)/topicsPerInterval, maxIntervals)
		c.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-time.After(time.Duration(intervals) * c.Interval):
		}
		err := step(ctx)
		if !clock.Sleep(ctx.Done(), c.Interval/20) { // Wake-ups must not make a busy loop.
			return
		}
		c.problems.note(what, err)
	}
}

// refreshUnreadEnds keeps the lag true for the partitions that the reader does not have.
func (c *copier) refreshUnreadEnds(ctx context.Context) {
	var unread []ident.TopicPartition
	c.mu.Lock()
	for _, p := range c.partitions() {
		sameTopic := p.stop == nil || !p.stop.Cause.Reversible() && p.stop.Cause != mirror.CauseRecreated
		if !p.assigned && sameTopic {
			unread = append(unread, p.Partition)
		}
	}
	c.mu.Unlock()
	if len(unread) == 0 {
		return
	}
	ends, _ := source.Offsets(ctx, c.from, unread) // The other loops report a failing source.
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, end := range ends {
		if p := c.find(name); p != nil && !p.assigned {
			p.sourceEnd = end.HighWatermark
		}
	}
}

// The methods below need c.mu.

func (c *copier) partitions() []*partition { return partitionsOf(sortedValues(c.topics)) }

// find returns nil for a partition that is not mirrored.
func (c *copier) find(name ident.TopicPartition) *partition {
	t := c.topics[name.Topic]
	if t == nil || name.Partition < 0 || int(name.Partition) >= len(t.partitions) {
		return nil
	}
	return t.partitions[name.Partition]
}

// unassign takes a partition from the reader. Unless it has a stop, it is resumed after a pause.
func (c *copier) unassign(p *partition, err error) {
	if p.assigned {
		c.reader.Remove(p.Partition)
	}
	p.assigned, p.err, p.resumeAt = false, err, time.Now().Add(c.Interval/2)
}

// halt stops partitions for one cause. Those that have stopped keep their first lasting cause.
func (c *copier) halt(stop *mirror.Stop, partitions ...*partition) {
	var names []string
	for _, p := range partitions {
		if p.stop == nil || p.stop.Cause.Reversible() && !stop.Cause.Reversible() {
			c.unassign(p, nil)
			p.stop, p.stopUnsaved, p.acceptGap = stop, true, false
			names = append(names, p.Partition.String())
		}
	}
	if len(names) > 0 {
		c.noticef("Stopped %s: %s.", abbreviate(names), stop.Message)
		clock.Wake(c.wakeSave)
	}
}

// pollReader takes over what the reader has learned without delivering it.
func (c *copier) pollReader() {
	for name, status := range c.reader.Status() {
		p := c.find(name)
		if p == nil || !p.assigned {
			continue
		}
		if status.Err != nil {
			p.err = fmt.Errorf("reading the source: %w", status.Err)
		} else if status.HighWatermark >= 0 && status.Position.Offset == p.position.Offset {
			p.advance(status.Position, status.HighWatermark)
			if status.HighWatermark == p.position.Offset {
				p.err = nil
			}
		}
	}
}
