package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/cut"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// A window gives up its doubts after cutPatience, but not before minSteps unless it has timed out.
	cutPatience = 3 * time.Second
	minSteps    = 6
	// Each step takes twice the readings of the one before, up to maxBurst, and within burstTime.
	firstBurst = 2
	maxBurst   = 256
	burstTime  = 250 * time.Millisecond
	// maxPositionRecords bounds what one step reads of a partition of cut.OffsetsTopic.
	maxPositionRecords = 100_000
)

var errNoOffsetsTopic = errors.New("exact ones take Read on " + cut.OffsetsTopic)

// offsets has an offset for each of some partitions.
type offsets = map[ident.TopicPartition]int64

// windowRun drives one cut.Window.
type windowRun struct {
	*backupRun
	window           *cut.Window
	leaders          source.Leaders
	records, schemas map[ident.TopicPartition]*partitionCopy // without the stopped ones

	groups  []mirror.Group // as they were before the first reading
	inexact error          // why cut.OffsetsTopic is not read, or nil
	doubted []int64        // the producers to ask the coordinators about
	stuck   map[int64]bool // by producer, whether each answer was that it is committing
}

// runWindow copies on until it has found a cut, and records that. It fails if the cluster changes meanwhile.
func (b *backupRun) runWindow(ctx context.Context) error {
	w := &windowRun{
		backupRun: b, stuck: map[int64]bool{},
		records: map[ident.TopicPartition]*partitionCopy{}, schemas: map[ident.TopicPartition]*partitionCopy{},
	}
	for _, p := range b.copies {
		switch {
		case p.entry.Stop != nil || b.manifest.Topic(p.Partition.Topic) == nil:
		case p.Partition.Topic == schemalog.Topic:
			w.schemas[p.Partition] = p
		default:
			w.records[p.Partition] = p
		}
	}
	if err := w.open(ctx); err != nil {
		return err
	}
	b.transactions.window = w.window
	outcome, err := w.search(ctx)
	b.transactions.window = nil
	if err := cmp.Or(err, w.copySchemas(ctx)); err != nil {
		return err
	}
	if err := w.checkNewPartitions(ctx); err != nil {
		return err
	}
	w.record(outcome)
	return nil
}

// open takes the steps that must precede the first reading, in the order that cut.NewWindow demands.
func (w *windowRun) open(ctx context.Context) (err error) {
	topics := []string{cut.OffsetsTopic}
	for _, t := range w.manifest.Topics {
		topics = append(topics, t.Name)
	}
	w.leaders, err = source.FindLeaders(ctx, w.client, topics)
	if err != nil {
		return err
	}
	starts, err := w.leaders.LastStableOffsets(ctx, w.leaders.Partitions(cut.OffsetsTopic))
	if len(starts) == 0 {
		starts, w.inexact = offsets{}, cmp.Or(err, errNoOffsetsTopic)
	}
	w.groups, err = source.GroupsSoFar(ctx, w.client, nil)
	for name, p := range w.records {
		starts[name] = p.entry.End
	}
	w.window = cut.NewWindow(starts)
	if err != nil { // The last round's positions stand in for the missing ones.
		w.dropOffsetsTopic(err)
	}
	return w.findOpenTransactions(ctx)
}

func (w *windowRun) dropOffsetsTopic(cause error) {
	w.inexact = cause
	w.window.DropOffsetsTopic()
}

// findOpenTransactions looks for those that began before the window. Before Kafka 3.0, a broker cannot
// describe them, so it waits for their end.
func (w *windowRun) findOpenTransactions(ctx context.Context) error {
	unstable := slices.Collect(maps.Keys(w.records))
	for began := time.Now(); ; {
		stable, err := w.leaders.LastStableOffsets(ctx, unstable)
		if err != nil {
			return err
		}
		isStable := func(p ident.TopicPartition) bool { return stable[p] >= w.window.End(p) }
		unstable = slices.DeleteFunc(unstable, isStable)
		producers, err := source.TransactionalProducers(ctx, w.client, unstable)
		if err != nil && time.Since(began) < cutPatience && clock.Sleep(ctx.Done(), burstTime) {
			continue
		}
		for _, p := range producers {
			if p.OpenFrom >= 0 {
				w.window.OnOpen(p.Partition, p.ID, p.Epoch, p.OpenFrom)
				w.doubted = append(w.doubted, p.ID)
			}
		}
		return err
	}
}

// search extends the window until no doubt is left. It waits longer for a commit that is known to be stuck.
func (w *windowRun) search(ctx context.Context) (cut.Outcome, error) {
	began := time.Now()
	for step, burst := 1, firstBurst; ; step, burst = step+1, min(2*burst, maxBurst) {
		copied := w.manifest.NewBytes
		if err := w.extend(ctx, burst); err != nil {
			return cut.Outcome{}, err
		}
		outcome, err := w.window.Decide()
		if err != nil || len(outcome.Doubts)+len(outcome.Repeating) == 0 {
			return outcome, err
		}
		w.doubted = nil
		isStuck := false
		for _, d := range outcome.Doubts {
			w.doubted = append(w.doubted, d.Producer)
			isStuck = isStuck || w.stuck[d.Producer]
		}
		hasTriedEnough := step >= minSteps && time.Since(began) >= cutPatience
		timedOut := step > 1 && time.Since(began) >= w.Timeout
		if hasTriedEnough && timedOut {
			w.addFaultsOfStuck(outcome.Doubts)
		}
		if timedOut || hasTriedEnough && !isStuck {
			return outcome, nil
		}
		if w.manifest.NewBytes == copied || step >= minSteps {
			clock.Sleep(ctx.Done(), min(time.Since(began)+time.Millisecond, time.Second))
		}
	}
}

// extend reads all high watermarks twice, and copies up to the second. In between, it takes a burst of
// readings of the partitions with new transactions, since only those tell an old client's transactions apart.
func (w *windowRun) extend(ctx context.Context, burst int) error {
	all, transactional := w.window.Partitions()
	first, err := w.read(ctx, all)
	if err != nil {
		return err
	}
	for producer, isCommitting := range source.Committing(ctx, w.client, w.doubted) {
		wasStuck, wasAsked := w.stuck[producer]
		w.stuck[producer] = isCommitting && (wasStuck || !wasAsked)
		if !isCommitting {
			w.window.OnSettled(producer)
		}
	}
	beyondWindow := func(p ident.TopicPartition) bool { return first[p] > w.window.End(p) }
	if !slices.ContainsFunc(transactional, beyondWindow) {
		burst = 0
	}
	for began := time.Now(); burst > 0 && time.Since(began) < burstTime; burst-- {
		if _, err := w.read(ctx, transactional); err != nil {
			return err
		}
	}
	goals, err := w.read(ctx, all)
	if err != nil {
		return err
	}
	if err := w.readOffsetsTopic(ctx, goals); err != nil {
		return err
	}
	return w.copyUpTo(ctx, w.records, goals)
}

func (w *windowRun) read(ctx context.Context, partitions []ident.TopicPartition) (offsets, error) {
	watermarks, err := w.leaders.HighWatermarks(ctx, partitions)
	if err == nil {
		w.window.OnReading(watermarks)
	}
	return watermarks, err
}

// readOffsetsTopic shows the window the newest positions. The backup does not store these batches.
func (w *windowRun) readOffsetsTopic(ctx context.Context, goals offsets) error {
	for p, goal := range goals {
		if p.Topic != cut.OffsetsTopic || w.inexact != nil {
			continue
		}
		from := w.window.End(p)
		if goal-from > maxPositionRecords {
			w.dropOffsetsTopic(fmt.Errorf("%v has over %d records to read", p, maxPositionRecords))
			continue
		}
		switch batches, err := w.leaders.Read(ctx, p, from, goal); {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			w.dropOffsetsTopic(errNoOffsetsTopic)
		case err != nil:
			return fmt.Errorf("read %v: %w", p, err)
		default:
			w.window.OnBatches(p, batches, from, goal)
		}
	}
	return nil
}

func (w *windowRun) copyUpTo(
	ctx context.Context, copies map[ident.TopicPartition]*partitionCopy, goals offsets,
) error {
	var behind []*partitionCopy
	for name, p := range copies {
		if p.entry.End < goals[name] {
			p.goal, p.goals = goals[name], maxGoals
			behind = append(behind, p)
		}
	}
	if err := w.copyPartitions(ctx, behind); err != nil {
		w.packs.fail(err) // The store has failed, so another window would not help.
		return err
	}
	for _, p := range behind {
		if p.entry.End < goals[p.Partition] {
			return fmt.Errorf("%v could not be read to its end", p.Partition)
		}
	}
	return nil
}

// copySchemas adds the schemas of the window's records.
func (w *windowRun) copySchemas(ctx context.Context) error {
	goals, err := w.leaders.HighWatermarks(ctx, slices.Collect(maps.Keys(w.schemas)))
	if err != nil {
		return err
	}
	return w.copyUpTo(ctx, w.schemas, goals)
}

// checkNewPartitions fails if transactions have reached a partition that the last round did not know.
func (w *windowRun) checkNewPartitions(ctx context.Context) error {
	cluster, err := source.Describe(ctx, w.client)
	if err != nil {
		return err
	}
	var added []ident.TopicPartition
	for _, t := range cluster.Topics {
		if !isUserTopic(t) || w.excludes(t.Name) || !w.selects(t.Name) || w.restoring[t.Name] {
			continue
		}
		var known int32
		if saved := w.manifest.Topic(t.Name); saved != nil && !isRecreated(saved, t) {
			known = int32(len(saved.Partitions))
		}
		for i := known; i < t.Partitions; i++ {
			added = append(added, ident.TopicPartition{Topic: t.Name, Partition: i})
		}
	}
	producers, err := source.TransactionalProducers(ctx, w.client, added)
	if len(producers) > 0 {
		return fmt.Errorf("%v was created during the backup", producers[0].Partition)
	}
	return err
}
