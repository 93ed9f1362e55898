package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/transfer/apps"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	transferApplications task = "give the destination the source's schemas and quotas"

	// transferTimeout bounds how long schemas and quotas hold up a failover or a status.
	transferTimeout = 30 * time.Second
)

func (s *session) savedState(owner string) appstate.State {
	return appstate.State{
		Settings: decodeItems[appstate.Setting](s.private.itemsOf(owner, mirrorlog.SectionSettings)),
		Notes:    decodeItems[appstate.Note](s.private.itemsOf(owner, mirrorlog.SectionNotes)),
	}
}

// savedTransfer returns the transfer of what the journal holds for some topics of a source.
func (s *session) savedTransfer(from saved, topics []*topic) apps.Transfer {
	transfer := apps.Transfer{
		Client: s.to, State: s.savedState(from.owner), Groups: s.Groups, Topics: map[string]bool{},
		Written:        decodeItems[appstate.Setting](s.private.itemsOf(from.cluster, mirrorlog.SectionWritten)),
		FilledRegistry: s.journal.item(from.cluster, mirrorlog.SectionRegistry, schemalog.Topic),
	}
	for _, t := range topics {
		transfer.Topics[t.Name] = t.Setting.Source.Cluster == from.cluster
	}
	transfer.IsCopy = func(t mirror.Topic) bool {
		found := destination.Mirror{Name: t.Name, ID: t.ID}
		if done, promoted := s.journal.promotion(found); promoted {
			return done.Cluster == from.cluster
		}
		return transfer.Topics[t.Name] // A default quota would also slow the mirror of the remaining topics.
	}
	if !s.NoSchemas && !transfer.Topics[schemalog.Topic] {
		transfer.Schemas = new(subjects.State)
		for key, value := range s.private.itemsOf(from.owner, mirrorlog.SectionSchemas) {
			_ = transfer.Schemas.Apply(schemalog.Record{Key: []byte(key), Value: []byte(value)}) // It was exported.
		}
	}
	return transfer
}

// previewTransfer names what a switch of the topics would not bring along, and the topics whose records the
// destination's registry would then misread.
func (s *session) previewTransfer(ctx context.Context, topics []*topic,
) (leftBehind []string, misread map[string]bool) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	var notes []appstate.Note
	misread = map[string]bool{}
	if err := s.private.load(ctx); err != nil {
		return appstate.Lines([]appstate.Note{uncheckedNote(err)}), misread
	}
	for _, from := range s.savedFor(topics) {
		transfer := s.savedTransfer(from, topics)
		transfer.DryRun = true
		result, err := transfer.Run(ctx)
		notes = append(notes, result.Notes...)
		maps.Copy(misread, result.Misread)
		if err != nil {
			notes = append(notes, uncheckedNote(err))
		}
	}
	return appstate.Lines(notes), misread
}

func uncheckedNote(err error) appstate.Note {
	return appstate.Note{What: "what could not be checked", Name: err.Error()}
}

// misreadError returns nil if there are no such topics.
func misreadError(topics map[string]bool) error {
	if len(topics) == 0 {
		return nil
	}
	return fmt.Errorf("the destination's registry would decode the records of %s with other schemas. Let their clients keep their own registry, and add --no-schemas",
		abbreviate(slices.Sorted(maps.Keys(topics))))
}

// transferForPromotion reads the source once more. It changes nothing if records would be misread.
func (c *copier) transferForPromotion(ctx context.Context, topics []*topic) error {
	if len(topics) == 0 {
		return nil
	}
	var transfer apps.Transfer
	var preview apps.Result
	err := c.retry(ctx, transferApplications, func() (err error) {
		if err := c.followApplications(ctx); err != nil {
			return err
		}
		if err := cmp.Or(c.journal.refresh(ctx), c.private.load(ctx)); err != nil {
			return err
		}
		all := c.savedFor(topics)
		if len(all) == 0 {
			return errNothingMirrored
		}
		transfer = c.savedTransfer(all[0], topics) // The others have just got the same items.
		if a := &c.applications; !a.readAt.IsZero() {
			transfer.State.Settings = a.state.Settings // The journal may be denied.
		}
		if registry := &c.applications.registry; transfer.Schemas != nil && registry.End > 0 {
			transfer.Schemas = &registry.State // The journal lacks very large schemas.
		}
		dryRun := transfer
		dryRun.DryRun = true
		preview, err = dryRun.Run(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if err := misreadError(preview.Misread); err != nil {
		c.announceTransfer(preview)
		return err
	}
	return c.runTransfer(ctx, c.cluster, transfer)
}

// transferForFailover gives up after transferTimeout, so that the producers can start. It also runs for
// topics that have failed over already, and so a second failover makes up for that.
func (s *session) transferForFailover(ctx context.Context, topics []*topic) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool {
		done, decided := s.journal.promotion(t.Mirror)
		return decided && !done.Failover
	})
	s.noteUnsaved(topics)
	for _, from := range s.savedFor(topics) {
		err := s.retry(ctx, transferApplications, func() error { return s.private.load(ctx) })
		if err == nil {
			transfer := s.savedTransfer(from, topics)
			transfer.Outdated = true
			err = s.runTransfer(ctx, from.cluster, transfer)
		}
		if err != nil {
			return fmt.Errorf("%w. The topics take writes, but run the command again before you register a schema", err)
		}
	}
	return nil
}

// noteUnsaved warns if only a mirror of release 0.4.0 has copied the topics.
func (s *session) noteUnsaved(topics []*topic) {
	if len(topics) > 0 && len(s.savedFor(topics)) == 0 {
		s.noticef("No mirror has saved quotas or schemas for these topics. Release 0.4.0 copies no quotas or share groups, and schemas only as the topic _schemas.")
	}
}

// runTransfer records what it has written, so that a later switch can bring that up to date.
func (s *session) runTransfer(ctx context.Context, cluster string, transfer apps.Transfer) error {
	var result apps.Result
	filled := s.journal.itemsOf(cluster, mirrorlog.SectionRegistry)
	written := encodeItems(transfer.Written, appstate.Setting.Name)
	err := s.retry(ctx, transferApplications, func() (err error) {
		result, err = transfer.Run(ctx)
		if result.FilledRegistry != (mirror.TopicID{}) {
			filled = items{schemalog.Topic: result.FilledRegistry.String()}
		}
		maps.Copy(written, encodeItems(result.Settings, appstate.Setting.Name))
		if err != nil {
			return err
		}
		records := s.journal.itemChanges(cluster, mirrorlog.SectionRegistry, filled)
		if err := s.journal.write(ctx, mirrorlog.CheckpointPartition, records); err != nil {
			return err
		}
		return s.private.save(ctx, s.private.itemChanges(cluster, mirrorlog.SectionWritten, written))
	})
	s.announceTransfer(result)
	return err
}

func (s *session) announceTransfer(r apps.Result) {
	if r.Schemas+len(r.Settings) > 0 {
		s.noticef("Added schemas: %d. Added quotas and groups' settings: %d.", r.Schemas, len(r.Settings))
	}
	for _, line := range appstate.Lines(r.Notes) {
		s.noticef("Not copied: %s.", line)
	}
}

// dropFilledRegistry deselects _schemas if an earlier switch has filled the destination's from this source.
// That topic can no longer become a mirror, so further schemas arrive in the same way as the first.
func (s *session) dropFilledRegistry(ctx context.Context, cluster string, selected map[string]*mirror.Topic,
) error {
	filled := s.journal.item(cluster, mirrorlog.SectionRegistry, schemalog.Topic)
	if filled == "" || selected[schemalog.Topic] == nil {
		return nil
	}
	present, err := source.Describe(ctx, s.to)
	if slices.ContainsFunc(present.Topics, func(t mirror.Topic) bool { return t.ID.String() == filled }) {
		delete(selected, schemalog.Topic)
	}
	return err
}
