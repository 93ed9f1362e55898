package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// causeUnavailable stops a partition that could not be read within the timeout.
	causeUnavailable mirror.Cause = "source-unavailable"

	// maxStarts bounds how often one backup begins to copy a partition from its start.
	maxStarts = 3
	// maxGoals bounds how often the goal of a compacted partition is set, so that a backup ends under load.
	maxGoals = 4

	// suspectAfter is how long a backup stands still before it asks whether waiting can help.
	suspectAfter = 5 * time.Second
)

// reusesOffsets reports whether a cause means that the cluster's offsets no longer name the copied records.
func reusesOffsets(cause mirror.Cause) bool {
	return cause == mirror.CauseTruncated || cause == mirror.CauseDiffers || cause == mirror.CauseRecreated
}

// partitionCopy is a partition during a backup.
type partitionCopy struct {
	source.Assignment                       // Its Position follows the copy.
	entry             *backupfile.Partition // in the new manifest
	old               *backupfile.Partition // in the base, or nil
	replaces          *backup.ReplacedLog   // an earlier copy that this one does not continue, or nil
	groups            map[string]backupfile.Position
	shareGroups       map[string]backupfile.Position

	packs []backupfile.PackID // those to which this round has added chunks of the log

	starts int   // how often this backup has begun a new log
	goal   int64 // the offset at which the copy may end
	goals  int   // how often that was set; zero until the first response
}

func (p *partitionCopy) isCompacted() bool {
	return mirror.RetentionOf(p.Partition.Topic, p.Settings).Compacted
}

// resume continues the base's log. A first copy follows the log start, since no backup was to hold more.
// A log whose audit is missing is not continued, since the packs of its beginning are unknown.
func (p *partitionCopy) resume(old backupfile.Partition) bool {
	if json.Unmarshal(old.Resume, &p.Position) != nil || p.Position.Offset != old.End ||
		p.Position.Unverified > 0 {
		return false
	}
	p.old = &old
	*p.entry = old
	p.entry.Stop = nil
	p.AcceptGap = old.FirstCopy && !p.isCompacted()
	return true
}

// startLog begins a new copy of a partition, at its log start.
func (b *backupRun) startLog(p *partitionCopy) {
	*p.entry = backupfile.Partition{Log: b.manifest.NextLog, FirstCopy: true, Generation: p.entry.Generation}
	b.manifest.NextLog++
	p.Position, p.AcceptGap = mirror.Position{}, !p.isCompacted() || b.startsOver(p.Partition.Topic)
	p.goals, p.packs = 0, nil
	p.starts++
}

// finish completes the entry in the manifest.
func (p *partitionCopy) finish() {
	stop := p.entry.Stop
	p.entry.Resume, _ = json.Marshal(p.Position) // It holds only numbers.
	if stop != nil && p.old != nil && p.old.Log != p.entry.Log {
		*p.entry = *p.old // A whole old copy is worth more than a part of a new one.
		p.entry.Stop = stop
		return
	}
	if stop != nil && reusesOffsets(mirror.Cause(stop.Cause)) && p.old != nil {
		return // Today's positions do not refer to these records.
	}
	for name, position := range p.groups {
		position.Offset = min(position.Offset, p.entry.End)
		p.groups[name] = position
	}
	p.entry.Groups = p.groups
	p.entry.ShareGroups = p.shareGroups // A restore lowers them to the end.
}

// copyPartitions reads the partitions, and again those that fail their audit.
func (b *backupRun) copyPartitions(ctx context.Context, copies []*partitionCopy) (err error) {
	for len(copies) > 0 && err == nil {
		if err = b.readPartitions(ctx, copies); err == nil {
			copies, err = b.auditPartitions(ctx, copies)
		}
	}
	return err
}

// readPartitions reads each partition up to the high watermark of its first response, or until it stops.
func (b *backupRun) readPartitions(ctx context.Context, copies []*partitionCopy) error {
	responses := make(chan []source.Fetched)
	reader, err := source.NewReader(source.Config{
		Options: b.client.Opts(), ClusterID: b.manifest.Cluster, BytesPerSecond: b.Rate,
		Sink: func(ctx context.Context, response []source.Fetched) {
			select {
			case responses <- slices.Clone(response):
			case <-ctx.Done():
			}
		},
	})
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	readerCtx, stopReader := context.WithCancel(ctx)
	defer stopReader()
	running.Go(func() { reader.Run(readerCtx) })

	c := &copying{backupRun: b, reader: reader, active: map[ident.TopicPartition]*partitionCopy{}}
	assignments := make([]source.Assignment, len(copies))
	for i, p := range copies {
		c.active[p.Partition], assignments[i] = p, p.Assignment
	}
	reader.Assign(assignments...)
	c.quietSince = time.Now()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for len(c.active) > 0 && err == nil {
		select {
		case response := <-responses:
			for _, f := range response {
				c.onFetched(ctx, f)
			}
			b.repo.Progress(b.manifest.NewBytes)
		case <-tick.C:
			err = c.onTick(ctx)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

// copying is one run of readPartitions.
type copying struct {
	*backupRun
	reader     *source.Reader
	active     map[ident.TopicPartition]*partitionCopy
	quietSince time.Time // the last progress, plus the pause that the throttle takes for it
}

func (c *copying) onFetched(ctx context.Context, f source.Fetched) {
	p := c.active[f.Partition]
	if p == nil {
		return
	}
	if f.Stop != nil {
		c.onStop(p, f.Stop)
		return
	}
	if f.From != p.Position.Offset {
		panic(fmt.Sprintf("%v: the reader went from offset %d to %d", f.Partition, p.Position.Offset, f.From))
	}
	if f.Skipped > 0 {
		c.repo.noticef("%v: %d offsets were deleted before they were copied", f.Partition, f.Skipped)
	}
	// What only an unfinished backup holds must reach a finished one, even if the cluster has deleted it since.
	if p.goals == 0 && !c.base.Partial || f.From == 0 || f.Skipped > 0 {
		p.entry.Start = max(p.entry.Start, f.LogStart)
	}
	if f.Next.Offset > f.From {
		if id := c.packs.openPack(); len(p.packs) == 0 || p.packs[len(p.packs)-1] != id {
			p.packs = append(p.packs, id)
		}
		c.packs.add(ctx, backupfile.Chunk{
			Log: p.entry.Log, From: f.From, To: f.Next.Offset,
			OldestMs: backup.OldestMs(f.Batches), Batches: f.Batches,
		})
		c.manifest.NewBytes += int64(len(f.Batches))
	}
	c.checkRewind(p, f)
	c.transactions.onFetched(f)
	p.Position, p.entry.End = f.Next, f.Next.Offset
	c.noteProgress(len(f.Batches))
	c.lastRecordsAt = time.Now()

	// Meanwhile, compaction may have removed a record in favor of one that lies beyond the goal.
	if p.goals == 0 || p.isCompacted() && p.entry.End >= p.goal && p.goals < maxGoals {
		p.goal = f.HighWatermark
		p.goals++
	}
	if p.entry.End >= p.goal {
		c.end(p)
	}
}

// checkRewind makes pruning keep the records that the cluster had lost before a copy from the start.
func (c *copying) checkRewind(p *partitionCopy, f source.Fetched) {
	if p.replaces != nil && p.replaces.IsRewound(f.Batches, f.HighWatermark) {
		c.repo.noticef("%v has lost or replaced records since the backup before, which keeps them", p.Partition)
		p.entry.Generation++
		p.replaces = nil
	}
}

func (c *copying) noteProgress(bytes int) {
	if now := time.Now(); now.After(c.quietSince) {
		c.quietSince = now
	}
	if c.Rate > 0 {
		c.quietSince = c.quietSince.Add(time.Duration(bytes) * time.Second / time.Duration(c.Rate))
	}
}

func (c *copying) end(p *partitionCopy) {
	c.reader.Remove(p.Partition)
	delete(c.active, p.Partition)
}

func (c *copying) onStop(p *partitionCopy, stop *mirror.Stop) {
	c.stopOrStartAnew(p, stop)
	if p.entry.Stop != nil {
		c.end(p)
	} else {
		c.reader.Assign(p.Assignment)
	}
}

// stopOrStartAnew begins a new log if the cluster no longer continues the copy. That is a gap, unless it
// loses nothing that the backups were to hold. A compacted partition holds its whole state at all times.
//
// A topic that is recreated during a round is left to the next, since its partitions and settings are new.
func (b *backupRun) stopOrStartAnew(p *partitionCopy, stop *mirror.Stop) {
	isRewound := reusesOffsets(stop.Cause) && stop.Cause != mirror.CauseRecreated
	canStartAnew := isRewound || stop.Cause.Acceptable()
	if !canStartAnew || p.starts >= maxStarts {
		p.entry.Stop = &backupfile.Stop{Cause: string(stop.Cause), Message: stop.Message}
		return
	}
	isOvertaken := stop.Cause == mirror.CauseExpired && p.entry.FirstCopy
	if stop.Cause == mirror.CauseCompacted || isOvertaken {
		b.repo.noticef("%v is copied anew: %s", p.Partition, stop.Message)
	} else {
		b.reportGap(p.Partition.Topic, "%v has a gap (%s): %s", p.Partition, stop.Cause, stop.Message)
	}
	if isRewound {
		p.entry.Generation++
	}
	b.startLog(p)
}

func (c *copying) onTick(ctx context.Context) error {
	if time.Since(c.quietSince) >= min(suspectAfter, c.Timeout) {
		c.endStalled(ctx)
	}
	began := time.Now()
	defer func() { c.quietSince = c.quietSince.Add(time.Since(began)) }() // That time is the store's.
	if c.progressIsDue() {
		return c.saveProgress(ctx)
	}
	return c.renewLease(ctx)
}

// endStalled gives up on the partitions that are deleted or forbidden, and after the timeout on all.
func (c *copying) endStalled(ctx context.Context) {
	timedOut := time.Since(c.quietSince) >= c.Timeout
	statuses := c.reader.Status()
	isGone := c.goneTopics(ctx)
	for partition, p := range c.active {
		switch cause := statuses[partition].Err; {
		case errors.Is(cause, kerr.TopicAuthorizationFailed):
			c.onStop(p, mirror.Stopf(causeUnavailable, "this user lacks Read on the topic"))
		case errors.Is(cause, kerr.UnknownTopicOrPartition) && isGone(partition.Topic):
			c.dropDeleted(partition.Topic)
			c.end(p)
		case timedOut:
			cause = cmp.Or(cause, errors.New("its leader sends nothing"))
			c.onStop(p, mirror.Stopf(causeUnavailable, "it could not be read for %v: %v", c.Timeout, cause))
		}
	}
}

// goneTopics returns a test for deleted topics, which asks the cluster at most once.
func (b *backupRun) goneTopics(ctx context.Context) func(topic string) bool {
	describe := sync.OnceValues(func() (source.Cluster, error) {
		ctx, cancel := context.WithTimeout(ctx, suspectAfter)
		defer cancel()
		return source.Describe(ctx, b.client)
	})
	return func(topic string) bool {
		cluster, err := describe()
		listed := slices.ContainsFunc(cluster.Topics, func(t mirror.Topic) bool { return t.Name == topic })
		return err == nil && cluster.ID == b.manifest.Cluster && !listed
	}
}

func (b *backupRun) dropDeleted(topic string) {
	isDeleted := func(t backupfile.Topic) bool { return t.Name == topic }
	b.manifest.Topics = slices.DeleteFunc(b.manifest.Topics, isDeleted)
	b.noteAbsent(topic)
}
