package destination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// Mirror is a topic that has the mirror setting.
type Mirror struct {
	Name       string
	ID         [16]byte // in the destination
	Partitions int32
	Setting    tags.MirrorSetting
}

// Targets returns the topic's partitions.
func (m Mirror) Targets() []Target { return targetsOf(m.Name, m.Partitions, m.Setting.Source) }

// Mirrors lists, by name, the topics that have the mirror setting and that match accepts. nil accepts all. It
// leaves out those whose settings the user may not read.
func (w *Writer) Mirrors(ctx context.Context, match func(topic string) bool) (mirrors []Mirror, err error) {
	err = retry(ctx, func() error {
		mirrors = nil
		layouts, err := w.fetchLayouts(ctx, nil)
		if err != nil {
			return err
		}
		names := slices.Sorted(maps.Keys(layouts))
		names = slices.DeleteFunc(names, func(name string) bool { return match != nil && !match(name) })
		found, err := fetchOverrides(ctx, w.client, names, tags.MirrorKey)
		if err != nil {
			return err
		}
		for _, name := range names {
			l, setting := layouts[name], found[name].setting()
			if err := cmp.Or(found[name].err, l.err); err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return fmt.Errorf("topic %s: %w", name, err)
			}
			if setting.State != tags.NoMirror {
				m := Mirror{Name: name, ID: l.id, Partitions: int32(len(l.leaders)), Setting: setting}
				mirrors = append(mirrors, m)
			}
		}
		return nil
	})
	return mirrors, err
}

// Seal ends the copying. Once it returns, no broker accepts a copier's batches or offsets for these topics.
// It leaves a topic alone that has been released, or whose adoption is unfinished.
func (w *Writer) Seal(ctx context.Context, mirrors []Mirror) error {
	return w.setState(ctx, mirrors, tags.MirrorSealed)
}

// Unseal lets the copying go on. It must not follow AbortOpen, whose markers take offsets of the source.
func (w *Writer) Unseal(ctx context.Context, mirrors []Mirror) error {
	isAdopting := func(m Mirror) bool { return m.Setting.State == tags.MirrorAdopting }
	return w.setState(ctx, slices.DeleteFunc(slices.Clone(mirrors), isAdopting), tags.Mirroring)
}

// Release makes sealed topics ordinary ones. Once it returns, every broker accepts writes to them.
func (w *Writer) Release(ctx context.Context, mirrors []Mirror) error {
	return w.setState(ctx, mirrors, tags.NoMirror)
}

// setState changes the topics' state, and waits until every broker knows.
func (w *Writer) setState(ctx context.Context, mirrors []Mirror, state tags.MirrorState) error {
	for run := range slices.Chunk(mirrors, maxEntries) {
		plans := map[string]changes{}
		for _, m := range run {
			plans[m.Name] = changeState(m.Setting.Source, state)
		}
		var changed, refused []string
		var refusal error
		err := retry(ctx, func() (failure error) {
			for topic, err := range w.alter(ctx, plans) {
				switch {
				case err == nil:
					changed = append(changed, topic)
				case errors.Is(err, kerr.PolicyViolation):
					refused, refusal = append(refused, topic), err
				default:
					failure = fmt.Errorf("topic %s: %w", topic, err)
					continue
				}
				delete(plans, topic)
			}
			return failure
		})
		if err != nil {
			return err
		}
		if w.awaitBrokers(ctx, refused, tags.NoMirror, tags.MirrorAdopting) != nil {
			return refusal
		}
		// A second process may have finished the promotion meanwhile.
		if err := w.awaitBrokers(ctx, changed, state, tags.NoMirror); err != nil {
			return err
		}
	}
	return nil
}

// AbortOpen has the leaders of sealed topics abort the source's open transactions. It returns their number,
// counting a transaction once for each partition. Like Seal, it passes over released topics.
func (w *Writer) AbortOpen(ctx context.Context, mirrors []Mirror) (aborted int, err error) {
	names := map[string]bool{}
	for _, m := range mirrors {
		names[m.Name] = true
	}
	// A copier may have added partitions before the seal.
	mirrors, err = w.Mirrors(ctx, func(topic string) bool { return names[topic] })
	if err != nil {
		return 0, err
	}
	var targets []Target
	for _, m := range mirrors {
		targets = append(targets, m.Targets()...)
	}
	var aborts []*exchange
	for i, r := range w.Probe(ctx, targets) {
		switch err := r.requireState(tags.MirrorSealed); {
		case errors.Is(err, ErrNotMirror) || r.State == tags.MirrorAdopting:
		case err != nil:
			return 0, fmt.Errorf("%s: %w", targets[i].Partition, err)
		case r.OpenTransactions > 0:
			aborted += r.OpenTransactions
			aborts = append(aborts, &exchange{Target: targets[i], state: tags.MirrorSealed, end: r.End, result: &r})
		}
	}
	w.exchangeAll(ctx, aborts)
	for _, x := range aborts {
		doneEarlier := errors.Is(x.result.Err, ErrEndMoved) && x.result.OpenTransactions == 0
		if err := x.result.Err; err != nil && !doneEarlier && !errors.Is(err, ErrNotMirror) {
			return 0, fmt.Errorf("aborting the open transactions of %s: %w", x.Partition, err)
		}
	}
	return aborted, nil
}
