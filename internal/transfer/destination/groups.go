package destination

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

const (
	// parallelCommits bounds the groups whose offsets are committed at once.
	parallelCommits = 16
	// maxCommitBytes bounds the names and metadata in one commit, which must fit into one batch.
	maxCommitBytes = 256 << 10
)

// Offset is a group's position in the source.
type Offset struct {
	Target
	Group    string
	Offset   int64
	Metadata string
}

// GroupResult is the outcome of CommitOffsets for one group.
type GroupResult struct {
	Group string
	// Err is ErrGroupActive if the group was skipped. After another error, some offsets may be committed.
	Err error
}

// groupJob is one group of a call of CommitOffsets.
type groupJob struct {
	GroupResult
	offsets []Offset
}

// CommitOffsets commits groups' offsets, at most up to the copied records. Brokers accept them only while the
// topics have the given state, so a slow copier cannot move a group after the seal. The results are sorted
// by group.
func (w *Writer) CommitOffsets(ctx context.Context, state tags.MirrorState, offsets []Offset) []GroupResult {
	return w.setOffsets(ctx, state, offsets, w.commit)
}

// offsetSender sends one request with sorted offsets of one group.
type offsetSender func(context.Context, tags.MirrorState, []Offset) error

func (w *Writer) setOffsets(ctx context.Context, state tags.MirrorState, offsets []Offset, send offsetSender,
) []GroupResult {
	jobs := w.clamp(ctx, state, offsets)
	results := make([]GroupResult, len(jobs))
	slots := make(chan struct{}, parallelCommits)
	// The call gives up if no group at all finishes for a while, since each would wait in its turn.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(2*patience, cancel)
	defer stalled.Stop()
	var committing sync.WaitGroup
	for i, group := range slices.Sorted(maps.Keys(jobs)) {
		slots <- struct{}{}
		committing.Go(func() {
			defer func() { <-slots }()
			err := commitGroup(ctx, state, jobs[group].offsets, send)
			if err == nil || Permanent(err) {
				stalled.Reset(2 * patience)
			}
			results[i] = jobs[group].GroupResult
			results[i].Err = cmp.Or(err, results[i].Err)
		})
	}
	committing.Wait()
	return results
}

// clamp sorts offsets into their groups, and lowers them to the committed ends of their partitions.
func (w *Writer) clamp(ctx context.Context, state tags.MirrorState, offsets []Offset) map[string]*groupJob {
	var targets []Target
	index := map[Target]int{}
	for _, o := range offsets {
		if _, seen := index[o.Target]; !seen {
			index[o.Target] = len(targets)
			targets = append(targets, o.Target)
		}
	}
	probes := w.Probe(ctx, targets)
	jobs := map[string]*groupJob{}
	for _, o := range offsets {
		if jobs[o.Group] == nil {
			jobs[o.Group] = &groupJob{Group: o.Group}
		}
		j, probe := jobs[o.Group], probes[index[o.Target]]
		if err := probe.requireState(state); err != nil {
			j.Err = cmp.Or(j.Err, fmt.Errorf("%s: %w", o.Partition, err))
			continue
		}
		o.Offset = min(o.Offset, probe.End)
		j.offsets = append(j.offsets, o)
	}
	return jobs
}

// requireState returns a probe's error, or one for another state.
func (r Result) requireState(state tags.MirrorState) error {
	if r.Err == nil && r.State != state {
		return stateError(r.State)
	}
	return r.Err
}

func commitGroup(ctx context.Context, state tags.MirrorState, offsets []Offset, send offsetSender) error {
	var refused error
	slices.SortStableFunc(offsets, func(a, b Offset) int { return a.Partition.Compare(b.Partition) })
	size := func(o Offset) int { return len(o.Group) + len(o.Partition.Topic) + len(o.Metadata) }
	for _, run := range chunkBy(offsets, maxCommitBytes, size) {
		err := retry(ctx, func() error { return send(ctx, state, run) })
		if err != nil && !Permanent(err) {
			return err
		}
		refused = cmp.Or(refused, err)
	}
	return refused
}

// commit sends sorted offsets of one group as a client without membership, which a coordinator refuses if the
// group has members. They have no leader epoch: a Java consumer would wait for the source's to appear here.
func (w *Writer) commit(ctx context.Context, state tags.MirrorState, offsets []Offset) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = offsets[0].Group
	for i, o := range offsets {
		if topic := o.Partition.Topic; i == 0 || topic != offsets[i-1].Partition.Topic {
			l := w.cachedLayouts(ctx, []string{topic})[topic]
			if l.err != nil {
				return l.err
			}
			t := kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: l.id}
			tags.SetExpectedMirror(&t.UnknownTags, tags.MirrorSetting{State: state, Source: o.Source})
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: o.Partition.Partition, Offset: o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata,
		})
	}
	resp, err := call[*kmsg.OffsetCommitResponse](ctx, w.client, req)
	if err != nil || len(resp.Topics) != len(req.Topics) {
		return cmp.Or(err, errNoAnswer)
	}
	var refused error
	for i, t := range resp.Topics {
		for _, p := range t.Partitions {
			err := commitError(kerr.Code(p.ErrorCode), state)
			if err != nil && !Permanent(err) {
				w.forgetLayout(req.Topics[i].Topic)
				return err
			}
			refused = cmp.Or(refused, err)
		}
	}
	return refused
}

func commitError(code kerr.Code, expected tags.MirrorState) error {
	switch code {
	case kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.StaleMemberEpoch:
		return ErrGroupActive
	case kerr.PolicyViolation:
		if expected == tags.MirrorSealed {
			return errNotSealed
		}
		return ErrSealed
	}
	return brokerError(int16(code), nil)
}
