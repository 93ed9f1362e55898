package destination

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// adopt turns existing topics into mirrors, if they never had a record. The steps are:
//
//  1. Look whether the topic is empty, so that one in use is not disturbed.
//  2. Give it the state Adopting, in which it takes no write at all, and wait until the brokers know that.
//  3. Look again, since a producer may have come first.
//  4. Give it the state Mirroring, or make it writable again.
//
// So a process that dies between two steps never leaves other records in a mirroring topic.
func (w *Writer) adopt(ctx context.Context, jobs []*topicJob) {
	w.requireEmpty(ctx, jobs)
	w.advanceAdoption(ctx, withoutFailed(jobs), tags.MirrorAdopting)
	if closed := withoutFailed(jobs); len(closed) > 0 {
		failAll(closed, w.awaitBrokers(ctx, namesOf(closed), tags.MirrorAdopting, tags.Mirroring))
		failAll(closed, w.describe(ctx, closed)) // It may have got more partitions.
	}
	w.requireEmpty(ctx, withoutFailed(jobs))
	w.advanceAdoption(ctx, withoutFailed(jobs), tags.Mirroring)
	var refused []*topicJob
	for _, j := range jobs {
		j.Created = j.Created || j.Err == nil
		if Permanent(j.Err) && j.State == tags.MirrorAdopting {
			refused = append(refused, j)
		}
	}
	w.advanceAdoption(ctx, refused, tags.NoMirror)
}

func (w *Writer) advanceAdoption(ctx context.Context, jobs []*topicJob, state tags.MirrorState) {
	plans := map[string]changes{}
	for _, j := range jobs {
		plans[j.Name] = changeState(j.Source, state)
	}
	errs := w.alter(ctx, plans)
	for _, j := range jobs {
		switch err := errs[j.Name]; {
		case err == nil:
			j.State = state
		case errors.Is(err, kerr.PolicyViolation): // Another process came first.
			j.Err = errBrokerBehind
		default:
			j.Err = err
		}
	}
}

// requireEmpty fails the jobs whose topics cannot be adopted.
func (w *Writer) requireEmpty(ctx context.Context, jobs []*topicJob) {
	var targets []Target
	var owners []*topicJob
	for _, j := range jobs {
		n := len(j.layout.leaders)
		targets = append(targets, targetsOf(j.Name, int32(n), j.Source)...)
		owners = append(owners, slices.Repeat([]*topicJob{j}, n)...)
	}
	for i, r := range w.Probe(ctx, targets) {
		switch j := owners[i]; {
		case j.Err != nil:
		case r.Err != nil && !errors.Is(r.Err, ErrNotMirror):
			j.Err = r.Err
		case r.State != j.State || r.State > tags.MirrorAdopting:
			j.Err = errBrokerBehind
		case r.End > 0:
			j.Err = fmt.Errorf("%w: %s ends at offset %d; delete the topic there, or leave it out", ErrNotEmpty, targets[i].Partition, r.End)
		}
	}
	for _, j := range withoutFailed(jobs) {
		if n := len(j.layout.leaders); n > int(j.Partitions) {
			j.Err = fmt.Errorf("%w: %d instead of %d; delete it there, or leave it out", ErrPartitionCount, n, j.Partitions)
		}
	}
}
