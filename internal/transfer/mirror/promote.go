package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// stillIntervals is for how many of Config.Interval the source's ends must stand still.
	stillIntervals = 2
	// producerPatience is how long a promotion waits for producers that are being stopped.
	producerPatience = 10 * time.Second
	// groupPatience outlasts the usual session timeout, because Kafka Streams stops without leaving its group.
	groupPatience = 50 * time.Second
)

// obstacle is something that the source's clients do, and that would make a promotion lose or repeat records.
type obstacle struct {
	what, remedy string
	patience     time.Duration
}

func (o *obstacle) Error() string { return o.what + "; " + o.remedy }

// Promote copies what remains, and makes the mirrored topics writable if the source's clients have stopped.
// Otherwise the topics stay mirrors. It can be repeated at any point.
func Promote(ctx context.Context, config Config) (Report, error) {
	s, err := openSession(config)
	if err != nil {
		return Report{}, err
	}
	defer s.close()
	v, err := s.loadStandby(ctx)
	if err != nil {
		return Report{}, err
	}
	if err := s.finishDecided(ctx, v); err != nil {
		return Report{}, err
	}
	if len(v.unreleased()) == 0 {
		s.glanceAtSource(ctx, v)
		if len(v.uncopied) == 0 {
			return s.reportStandby(v), s.awaitWritable(ctx, v.topics)
		}
	}
	cluster, err := s.prepare(ctx)
	if err != nil {
		return Report{}, fmt.Errorf("%w. If the source is gone, use `kalda mirror failover`", err)
	}
	if err := v.narrowTo(cluster); err != nil {
		return Report{}, err
	}
	// An attempt that was killed before its decision has left its seal.
	sealed := slices.DeleteFunc(v.unreleased(), func(t *topic) bool { return t.state != StateSealed })
	if err := s.unseal(ctx, sealed); err != nil {
		return Report{}, err
	}
	c := newCopier(s, cluster)
	err = c.run(ctx, func() error { return c.awaitStillSource(ctx) })
	if err == nil {
		err = c.switchOver(ctx)
	}
	return c.report(), err
}

// finishDecided releases the topics that an earlier command had decided to promote.
func (s *session) finishDecided(ctx context.Context, v *standby) error {
	decided := slices.DeleteFunc(v.unreleased(), func(t *topic) bool {
		_, decided := s.journal.promotion(t.Mirror)
		return !decided
	})
	if len(decided) == 0 {
		return nil
	}
	copies, err := s.seal(ctx, decided)
	if err != nil {
		return err
	}
	return s.release(ctx, decided, copies, false)
}

func (s *session) unseal(ctx context.Context, topics []*topic) error {
	return s.retry(ctx, switchTopics, func() error {
		if err := s.journal.refresh(ctx); err != nil {
			return err
		}
		return s.writer.Unseal(ctx, mirrorsOf(s.undecided(topics)))
	})
}

// awaitStillSource returns when all is copied, and the source has not changed for a while.
func (c *copier) awaitStillSource(ctx context.Context) error {
	waited := map[string]time.Duration{} // by remedy, since an application that stops may write once more
	for {
		ends, err := c.catchUp(ctx)
		if err := cmp.Or(c.report().Err(), err); err != nil {
			return err
		}
		start := time.Now()
		clock.Sleep(ctx.Done(), stillIntervals*c.Interval)
		_, err = c.checkSource(ctx, ends)
		found, isObstacle := errors.AsType[*obstacle](err)
		if !isObstacle {
			return err
		}
		_, announced := waited[found.remedy]
		waited[found.remedy] += time.Since(start)
		if waited[found.remedy] >= cmp.Or(c.Timeout, found.patience) {
			return err
		}
		if !announced {
			c.noticef("Waiting, because %v.", found)
		}
	}
}

// switchOver promotes the topics of a copier that has ended. Until the decision, it undoes the seal after any
// failure, so that a running mirror goes on.
func (c *copier) switchOver(ctx context.Context) error {
	if err := c.report().Err(); err != nil {
		return err
	}
	topics := c.undecided(sortedValues(c.topics))
	ends := sourceEnds{}
	for _, p := range partitionsOf(topics) {
		ends[p.Partition] = mirror.Offsets{HighWatermark: p.position.Offset}
	}
	topics = slices.DeleteFunc(topics, func(t *topic) bool { return t.state != StateMirroring })
	if err := c.transferForPromotion(ctx, topics); err != nil {
		return err
	}
	c.noticef("All records are copied. Sealing the topics.")
	copies, err := c.seal(ctx, topics)
	if err == nil {
		err = c.commitFinalOffsets(ctx, ends, copies)
	}
	if err != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		defer cancel()
		if c.unseal(undo, topics) != nil {
			return fmt.Errorf("%w. The topics may be sealed until you run promote or failover again", err)
		}
		return fmt.Errorf("%w. The topics are mirrors again", err)
	}
	for _, t := range topics {
		t.groupsAt = time.Now()
	}
	if err := c.release(ctx, topics, copies, false); err != nil {
		return fmt.Errorf("%w; run the command again to finish", err)
	}
	return nil
}

// commitFinalOffsets checks that both sides end where this process has compared them, and commits the groups.
func (c *copier) commitFinalOffsets(ctx context.Context, ends sourceEnds, copies sealedCopies) error {
	groups, err := c.checkSource(ctx, ends)
	if err != nil {
		return err
	}
	for name, found := range copies {
		if end := ends[name].HighWatermark; found.End != end {
			return fmt.Errorf("the copy of %s ends at offset %d, but the source at %d", name, found.End, end)
		}
		if found.OpenTransactions > 0 {
			return fmt.Errorf("the copy of %s lacks the end of a transaction, which only a failover aborts", name)
		}
	}
	err = c.retry(ctx, copyGroups, func() error {
		if err := c.commitGroups(ctx, tags.MirrorSealed, groups); err != nil {
			return err
		}
		listed, err := source.GroupsSoFar(ctx, c.from, c.Groups)
		if err != nil {
			return err
		}
		return c.followDeletions(ctx, tags.MirrorSealed, listed)
	})
	if err != nil {
		return err
	}
	if err := c.setFinalShareGroups(ctx); err != nil {
		return err
	}
	c.nameGroups(groups)
	if len(groups)+len(c.shareOutcomes) == 0 {
		c.noticef("No group that the source's user may describe has positions in these topics.")
	}
	return c.checkEnds(ctx, ends) // The commits can have taken a while.
}

// checkSource returns the groups' final offsets, or else an *obstacle or a fault.
func (c *copier) checkSource(ctx context.Context, ends sourceEnds) (groups []mirror.Group, err error) {
	if err := c.checkEnds(ctx, ends); err != nil {
		return nil, err
	}
	var unstable error
	var shareGroups []mirror.Group
	err = c.retry(ctx, readSource, func() (err error) {
		if shareGroups, err = c.readShareGroups(ctx); err != nil {
			return err
		}
		// Only the transactions of groups that read these topics matter.
		if groups, err = source.GroupsSoFar(ctx, c.from, c.Groups); err != nil {
			return err
		}
		groups = c.relevantGroups(groups)
		relevant := map[string]bool{}
		for _, g := range groups {
			relevant[g.Name] = !g.Active()
		}
		stable, err := source.Groups(ctx, c.from, func(name string) bool { return relevant[name] })
		if errors.Is(err, kerr.UnstableOffsetCommit) {
			unstable, err = err, nil
		}
		groups = slices.DeleteFunc(groups, func(g mirror.Group) bool { return relevant[g.Name] })
		groups = append(groups, c.relevantGroups(stable)...)
		return err
	})
	var active []string
	for _, g := range slices.Concat(groups, shareGroups) {
		if g.Active() && !c.IgnoreActiveGroups {
			active = append(active, g.Name)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case len(active) > 0:
		return nil, &obstacle{
			what: "these groups still have members on the source: " + abbreviate(active), patience: groupPatience,
			remedy: "stop their consumers, or pass --ignore-active-groups and let them read some records twice",
		}
	case unstable != nil:
		return nil, openTransaction(fmt.Sprintf("a group's offsets (%v)", unstable))
	}
	return groups, nil
}

func openTransaction(where string) *obstacle {
	return &obstacle{
		what: "the source has an open transaction in " + where, patience: producerPatience,
		remedy: "let its producer end it, or wait until the source aborts it",
	}
}

// checkEnds returns an *obstacle unless the source still has exactly these partitions and ends.
func (c *copier) checkEnds(ctx context.Context, ends sourceEnds) error {
	var names []ident.TopicPartition
	var now sourceEnds
	err := c.retry(ctx, readSource, func() error {
		_, originals, err := c.sourceTopics(ctx)
		if err != nil {
			return err
		}
		names = c.unpromotedPartitions(originals)
		now, err = source.Offsets(ctx, c.from, names)
		return err
	})
	if err != nil {
		return err
	}
	var moved, open []string
	for _, name := range names {
		if end, known := ends[name]; !known || end.HighWatermark != now[name].HighWatermark {
			moved = append(moved, name.String())
		} else if now[name].LastStable < now[name].HighWatermark {
			open = append(open, name.String())
		}
	}
	switch {
	case len(moved) > 0:
		return &obstacle{
			what: "the source still gets records in " + abbreviate(moved), patience: producerPatience,
			remedy: "stop its producers first",
		}
	case len(open) > 0:
		return openTransaction(abbreviate(open))
	}
	return nil
}

func (c *copier) unpromotedPartitions(originals map[string]*mirror.Topic) (names []ident.TopicPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, original := range sortedValues(originals) {
		if t := c.topics[original.Name]; t == nil || t.state != StatePromoted {
			for i := range original.Partitions {
				names = append(names, ident.TopicPartition{Topic: original.Name, Partition: i})
			}
		}
	}
	return names
}
