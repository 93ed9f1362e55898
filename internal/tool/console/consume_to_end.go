package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/kclient"
)

const (
	// defaultPatience outlasts the election of a new leader. --timeout-ms replaces it, down to leastPatience.
	defaultPatience = time.Minute
	leastPatience   = 10 * time.Second
)

var errMaxMessages = errors.New("--max-messages is reached")

// boundedRead is a run of `kalda consume` that stops at the end of the topic.
type boundedRead struct {
	*consoleConsumer
	selection selection
	scanner   *topicScanner
	printedTo map[int32]int64 // by partition, the offset after what has been written out
}

// openScanReader returns a reader that consumes nothing by itself. It fails if the topic does not exist.
func openScanReader(in *invocation) (*kclient.Reader, error) {
	nothing := kclient.Subscription{Partitions: map[string]map[int32]kgo.Offset{}}
	reader, err := kclient.NewReader(in.Env, in.props, nothing)
	if err != nil {
		return nil, err
	}
	if err = in.explainTimeout(reader.AwaitServer()); err == nil {
		err = checkTopicReadable(reader, in.topic)
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("the topic %s does not exist", in.topic)
	}
	if err != nil {
		reader.Close(time.Second)
		return nil, err
	}
	return reader, nil
}

// printToEnd prints the selected records. Unlike printTopic it fails when interrupted, as some are missing.
func (c *consoleConsumer) printToEnd(ctx context.Context, in *invocation, s selection) (code int, err error) {
	scanner := &topicScanner{
		client: c.reader.Client, topic: in.topic, patience: defaultPatience,
		decompressor: kgo.DefaultDecompressor(), env: c.Env,
	}
	if in.property("isolation.level") == "read_committed" {
		scanner.isolation = readCommitted
	}
	if c.pollTimeout >= 0 {
		scanner.patience = max(c.pollTimeout, leastPatience)
	}
	r := &boundedRead{consoleConsumer: c, selection: s, scanner: scanner, printedTo: map[int32]int64{}}
	spans, err := r.planSpans(ctx)
	switch {
	case err != nil:
	case in.props["group.id"] != "":
		err = r.printForGroup(ctx, in, spans)
	case s.last != noLast:
		err = r.printLast(ctx, spans)
	default:
		err = r.printSpans(ctx, spans)
	}
	switch {
	case err == nil, errors.Is(err, errMaxMessages):
		return 0, nil
	case errors.Is(err, syscall.EPIPE):
		return signalExitCode(syscall.SIGPIPE), nil
	case errors.Is(err, context.Canceled):
		return 1, errors.New("interrupted before the end of the topic")
	}
	return 1, err
}

// planSpans returns one span for each partition, from --since or its start to its present end.
func (r *boundedRead) planSpans(ctx context.Context) (spans []span, _ error) {
	s := r.scanner
	if err := s.retry(ctx, s.loadLeaders); err != nil {
		return nil, err
	}
	partitions := slices.Sorted(maps.Keys(s.leaders))
	written, err := s.offsetsAt(ctx, kclient.LatestTimestamp, readUncommitted, partitions...)
	if err != nil {
		return nil, err
	}
	ends, err := s.offsetsAt(ctx, kclient.LatestTimestamp, s.isolation, partitions...)
	if err != nil {
		return nil, err
	}
	since := r.selection.since
	if since == noSince {
		since = kclient.EarliestTimestamp
	}
	starts, err := s.offsetsAt(ctx, since, s.isolation, partitions...)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if ends[p] < written[p] {
			fmt.Fprintf(r.Err, "Warning: partition %d is read only up to the open transaction at offset %d.\n", p, ends[p])
		}
		if starts[p] < 0 {
			starts[p] = ends[p]
		}
		spans = append(spans, span{p, starts[p], ends[p]})
	}
	return spans, nil
}

// splitAtUntil moves to the back what follows each partition's first record at --until. That part must be
// read too, for records that arrived late, but it should not delay the others.
func (r *boundedRead) splitAtUntil(ctx context.Context, spans []span) ([]span, error) {
	if r.selection.until == noUntil {
		return spans, nil
	}
	s := r.scanner
	cuts, err := s.offsetsAt(ctx, r.selection.until, s.isolation, slices.Collect(maps.Keys(s.leaders))...)
	if err != nil {
		return nil, err
	}
	var heads, tails []span
	for _, whole := range spans {
		cut := whole.end
		if found := cuts[whole.partition]; found >= 0 {
			cut = min(max(found, whole.from), whole.end)
		}
		heads = append(heads, span{whole.partition, whole.from, cut})
		tails = append(tails, span{whole.partition, cut, whole.end})
	}
	return slices.Concat(heads, tails), nil
}

func (r *boundedRead) printSpans(ctx context.Context, spans []span) error {
	spans, err := r.splitAtUntil(ctx, spans)
	if err != nil {
		return err
	}
	for _, s := range spans {
		err := r.scanner.scan(ctx, s, func(records []*kgo.Record, next int64) error {
			if err := r.printAndFlush(r.selection.filter(records)); err != nil {
				return err
			}
			r.printedTo[s.partition] = next
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *boundedRead) printAndFlush(records []*kgo.Record) error {
	if r.maxMessages >= 0 {
		records = records[:min(len(records), r.maxMessages-r.processed)]
	}
	outcomes, err := r.printRecords(records)
	if err := r.out.Flush(); err != nil {
		return err
	}
	for _, printed := range records[:len(outcomes)] {
		r.printedTo[printed.Partition] = printed.Offset + 1
	}
	if err == nil && r.processed == r.maxMessages {
		return errMaxMessages
	}
	return err
}

// printForGroup starts at a group's offsets, and commits what it has printed. It does not join the group,
// because a member may get only some of the partitions.
func (r *boundedRead) printForGroup(ctx context.Context, in *invocation, spans []span) error {
	group := in.props["group.id"]
	var committed kadm.OffsetResponses
	err := r.scanner.retry(ctx, func(ctx context.Context) (err error) {
		committed, err = kadm.NewClient(r.scanner.client).FetchOffsets(kadm.RequireStable(ctx), group)
		return cmp.Or(err, committed.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot read the offsets of the group %s: %w", group, err)
	}
	written, err := r.scanner.offsetsAt(ctx, kclient.LatestTimestamp, readUncommitted,
		slices.Collect(maps.Keys(r.scanner.leaders))...)
	if err != nil {
		return err
	}
	for i, s := range spans {
		if offset, found := committed.Lookup(in.topic, s.partition); found && offset.At <= written[s.partition] {
			spans[i].from = max(s.from, offset.At)
		}
		r.printedTo[s.partition] = spans[i].from
	}
	if in.property("enable.auto.commit") == "false" {
		return r.printSpans(ctx, spans)
	}
	// A group that has members refuses this first commit, before anything is printed.
	if err := r.commit(ctx, group); err != nil {
		return err
	}
	printErr := r.printSpans(ctx, spans)
	if err := r.commit(context.WithoutCancel(ctx), group); err != nil {
		return fmt.Errorf("the group may read some records again: %w", err)
	}
	return printErr
}

func (r *boundedRead) commit(ctx context.Context, group string) error {
	var offsets kadm.Offsets
	for partition, offset := range r.printedTo {
		offsets.AddOffset(r.scanner.topic, partition, offset, -1)
	}
	err := r.scanner.retry(ctx, func(ctx context.Context) error {
		return kadm.NewClient(r.scanner.client).CommitAllOffsets(ctx, group, offsets)
	})
	if errors.Is(err, kerr.UnknownMemberID) {
		return fmt.Errorf("--to-end needs all partitions, but the group %s has running consumers", group)
	}
	if err != nil {
		return fmt.Errorf("cannot commit the offsets of the group %s: %w", group, err)
	}
	return nil
}
