package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/transfer/apps"
)

// A mirror saves the source's quotas, groups' settings and schemas in the private journal, where a failover
// finds them. It saves all that it sees, so that mirrors of different topics agree. applications_transfer.go
// uses them.

const (
	saveApplications task = "save the source's schemas and quotas"

	// settingsInterval is how often quotas, groups' settings and the names of users are read.
	settingsInterval = 30 * time.Second
	// maxSavedSchemaBytes keeps a batch of the journal below the default of max.message.bytes.
	maxSavedSchemaBytes = 700 << 10
)

// applications is what a copier has read of its source. It belongs to saveApplications.
type applications struct {
	state    appstate.State
	readAt   time.Time
	registry apps.Registry
	hidden   bool // The source denies _schemas.
	unsaved  bool
	owners   []string // under which it is saved
	told     bool     // The operator knows when the schemas arrive.
}

// saveApplications follows the schemas in every call, because new records depend on them at once.
func (c *copier) saveApplications(ctx context.Context) error {
	a := &c.applications
	owners, err := c.assignOwners(ctx)
	if err != nil || len(owners) == 0 {
		return err
	}
	if !slices.Equal(owners, a.owners) {
		a.owners, a.unsaved = owners, true
	}
	isDue := time.Since(a.readAt) >= settingsInterval
	var schemasErr error
	if c.needsSchemas() && (isDue || !a.hidden) {
		schemasErr = c.readSchemas(ctx)
	}
	if !isDue && !a.unsaved {
		return schemasErr
	}
	if err := c.private.load(ctx); err != nil {
		return err
	}
	state := a.state
	if isDue {
		if err := c.confirmSource(ctx); err != nil { // Otherwise each request would time out in its turn.
			return err
		}
		state = apps.Read(ctx, c.from, c.savedState(owners[0]), true)
	}
	// What was read from a dying source, or from its replacement, must not take the place of what is saved.
	if err := c.confirmSource(ctx); err != nil {
		return err
	}
	if isDue {
		a.state, a.readAt, a.unsaved = state, time.Now(), true
	}
	return errors.Join(schemasErr, c.writeApplications(ctx, schemasErr == nil))
}

// confirmSource fails unless the source answers, and is still the same cluster. A replacement can have its
// id, but not its topics.
func (c *copier) confirmSource(ctx context.Context) error {
	cluster, originals, err := c.sourceTopics(ctx)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, t := range c.topics {
		original := originals[name]
		if cluster == c.cluster && original != nil && original.ID == t.Setting.Source.TopicID {
			return nil
		}
	}
	return errNothingMirrored
}

var errNothingMirrored = errors.New("the source has none of the mirrored topics")

// followApplications passes over errNothingMirrored, since the topics report that themselves.
func (c *copier) followApplications(ctx context.Context) error {
	err := c.saveApplications(ctx)
	if errors.Is(err, errNothingMirrored) {
		return nil
	}
	return err
}

func (c *copier) needsSchemas() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.topics[schemalog.Topic]
	return !c.NoSchemas && (t == nil || t.state != StateMirroring)
}

func (c *copier) readSchemas(ctx context.Context) error {
	a := &c.applications
	end := a.registry.End
	err := a.registry.Refresh(ctx, c.from)
	a.unsaved = a.unsaved || a.registry.End != end
	a.hidden = errors.Is(err, kerr.TopicAuthorizationFailed)
	if err != nil && !a.hidden {
		return fmt.Errorf("%w (--no-schemas goes on without them)", err)
	}
	if a.registry.HasSchemas() && !a.told {
		a.told = true
		c.noticef("The destination's registry gets the source's schemas, with their ids, when the topics become writable. Register none there until then.")
	}
	return nil
}

func (c *copier) writeApplications(ctx context.Context, schemasComplete bool) error {
	a := &c.applications
	notes := slices.Clone(a.state.Notes)
	if a.hidden {
		notes = append(notes, apps.HiddenSchemas)
	}
	schemas := items{}
	for _, r := range a.registry.Export() {
		if len(r.Key)+len(r.Value) <= maxSavedSchemaBytes {
			schemas[string(r.Key)] = string(r.Value)
			continue
		}
		key, _ := schemalog.DecodeKey(r.Key) // Export has encoded it.
		const what = "schemas that are too large for a failover, unless you mirror _schemas"
		notes = append(notes, appstate.Note{What: what, Name: printable.Name(key.Subject)})
	}
	settings := encodeItems(a.state.Settings, appstate.Setting.Name)
	sections := map[mirrorlog.Section]items{
		mirrorlog.SectionSettings: settings,
		mirrorlog.SectionNotes:    encodeItems(notes, noteName),
	}
	if schemasComplete && a.registry.End > 0 { // If the source has lost its registry, the saved one is the last.
		sections[mirrorlog.SectionSchemas] = schemas
	}
	var records []batch.Record
	for _, owner := range a.owners {
		for section, wanted := range sections {
			records = append(records, c.private.itemChanges(owner, section, wanted)...)
		}
	}
	err := c.private.save(ctx, records)
	a.unsaved = err != nil || !schemasComplete
	return err
}

func noteName(n appstate.Note) string { return n.What + ": " + n.Name }
