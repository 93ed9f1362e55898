package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/transfer/source"
)

// Transfer gives a destination what the applications of some topics need.
type Transfer struct {
	Client  *kgo.Client // of the destination
	State   appstate.State
	Schemas *subjects.State // nil if they are not wanted, or if _schemas itself is among the topics
	Topics  map[string]bool // by their names on the source
	// Groups selects the groups whose settings are wanted. nil selects all.
	Groups func(name string) bool
	// IsCopy reports whether a topic of the destination has come from the same source.
	IsCopy func(mirror.Topic) bool
	// Written are the settings that earlier switches from this source have written, such as a rehearsal.
	Written []appstate.Setting
	// FilledRegistry is the id of the destination's _schemas, if such a switch has filled it.
	FilledRegistry string
	// Outdated means that the source may have registered more than Schemas, as in a failover or a restore.
	Outdated bool
	// DryRun changes nothing, and so does not learn which changes the destination would refuse.
	DryRun bool
}

// Result is the outcome of a Transfer.
type Result struct {
	// Notes name what the destination still lacks.
	Notes []appstate.Note
	// Settings are those that were written, and Schemas counts those that were added.
	Settings []appstate.Setting
	Schemas  int
	// Misread are the topics with a schema whose id names another schema on the destination, or later may.
	Misread map[string]bool
	// FilledRegistry is the id of the destination's _schemas, if it was empty and has got the whole registry.
	FilledRegistry mirror.TopicID
}

// Run returns an error only for a fault that may pass. What the destination refuses is in the notes.
func (t Transfer) Run(ctx context.Context) (r Result, err error) {
	if t.Schemas != nil && t.Schemas.HasSchemas() {
		if err = t.addSchemas(ctx, &r); err != nil {
			err = fmt.Errorf("schemas: %w", err)
		}
	}
	for _, kind := range settingKinds {
		if failure := t.addSettings(ctx, kind, &r); failure != nil {
			err = cmp.Or(err, fmt.Errorf("%s: %w", kind.name, failure))
		}
	}
	r.Notes = append(r.Notes, stillMissing(ctx, t.Client, t.State.Notes)...)
	return r, err
}

func (t Transfer) addSettings(ctx context.Context, kind settingKind, r *Result) error {
	wanted := slices.DeleteFunc(kind.selectFrom(t.State.Settings), func(s appstate.Setting) bool {
		return kind.ofGroups && t.Groups != nil && !t.Groups(s.Entity.Group())
	})
	if len(wanted) == 0 {
		return nil
	}
	cluster, err := source.Describe(ctx, t.Client)
	if err != nil {
		return err
	}
	shared := slices.ContainsFunc(cluster.Topics, func(topic mirror.Topic) bool {
		return !strings.HasPrefix(topic.Name, "_") && !t.IsCopy(topic)
	})
	scopes := [][]appstate.Setting{wanted}
	if kind.ofGroups { // The user may have rights on only some.
		scopes = byEntity(wanted)
	}
	for _, wanted := range scopes {
		present, err := kind.readPresent(ctx, t.Client, wanted)
		if isRefusal(err) {
			r.noteRefused(kind, wanted, err)
			continue
		}
		if err != nil {
			return err
		}
		changes, notes := mirror.PlanSettings(wanted, present, t.Written, shared)
		r.Notes = append(r.Notes, notes...)
		for _, settings := range byEntity(changes) {
			if err := t.write(ctx, kind, settings, r); err != nil {
				return err
			}
		}
	}
	return nil
}

func byEntity(settings []appstate.Setting) [][]appstate.Setting {
	all := map[string][]appstate.Setting{}
	for _, s := range settings {
		all[s.Entity.String()] = append(all[s.Entity.String()], s)
	}
	return slices.Collect(maps.Values(all))
}

// write sets one entity's settings together, because they may depend on each other. After a refusal it tries
// each alone, so that another vendor's setting does not keep out the rest.
func (t Transfer) write(ctx context.Context, kind settingKind, settings []appstate.Setting, r *Result) error {
	if t.DryRun {
		return nil
	}
	switch err := kind.write(ctx, t.Client, settings); {
	case err == nil:
		r.Settings = append(r.Settings, settings...)
	case !isRefusal(err):
		return err
	case len(settings) == 1:
		r.noteRefused(kind, settings, err)
	default:
		for single := range slices.Chunk(settings, 1) {
			if err := t.write(ctx, kind, single, r); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Result) noteRefused(kind settingKind, settings []appstate.Setting, err error) {
	what := fmt.Sprintf("%s that the destination refuses (%s)", kind.name, brief(err))
	if isDenied(err) {
		what = fmt.Sprintf("%s for which the destination's user needs %s", kind.name, kind.writeRights)
	}
	for _, s := range settings {
		r.Notes = append(r.Notes, s.Note(what))
	}
}
