package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// addSchemas gives an empty registry all schemas, so that it hands out no id of a topic that moves later.
// Later switches keep that registry complete. Any other gets only those that the topics may need.
func (t Transfer) addSchemas(ctx context.Context, r *Result) error {
	var present Registry
	err := present.Refresh(ctx, t.Client)
	isEmpty := err == nil && present.End == 0
	takesAll := isEmpty || present.ID.String() == t.FilledRegistry
	plan := present.PlanMerge(t.Schemas, t.Topics, takesAll)
	if isEmpty {
		plan = subjects.Merge{Records: t.Schemas.Export(), Added: plan.Added}
	}
	r.noteSchemas("schemas whose ids name other schemas on the destination", plan.Clashing)
	r.noteSchemas("schemas whose subjects have another history on the destination", plan.Missing)
	r.noteSchemas("schemas whose ids were deleted on the destination", plan.Retired)
	for _, subject := range plan.OtherConfigs {
		const what = "the registry's settings for these subjects, which differ on the destination"
		r.Notes = append(r.Notes, appstate.Note{What: what, Name: printable.Name(cmp.Or(subject, "*"))})
	}
	r.Misread = map[string]bool{}
	for _, v := range slices.Concat(plan.Clashing, plan.Missing) {
		if topic := subjects.TopicOf(v.Subject); t.Topics[topic] {
			r.Misread[topic] = true
		}
	}
	if err == nil && t.DryRun {
		return nil
	}
	if t.Outdated {
		plan.Records = append(present.PlanReserveIDs(t.Schemas, time.Now()), plan.Records...)
	}
	if err == nil && !present.exists {
		err = present.create(ctx, t.Client)
	}
	if err == nil {
		err = destination.New(t.Client).AppendSchemas(ctx, tags.MirrorSetting{}, present.End, plan.Records)
	}
	switch {
	case isDenied(err) && t.Outdated && len(plan.Added) == 0:
		const what = "a reservation of the source's newest schema ids, which needs All on _schemas"
		r.Notes = append(r.Notes, appstate.Note{What: what})
	case isDenied(err):
		r.noteSchemas("schemas for which the destination's user needs All on _schemas", plan.Added)
	case isRefusal(err) || destination.Permanent(err):
		r.noteSchemas(fmt.Sprintf("schemas that the destination's _schemas refuses (%s)", brief(err)), plan.Added)
	case err != nil:
		return err
	default:
		r.Schemas = len(plan.Added)
		if isEmpty {
			r.FilledRegistry = present.ID
		}
	}
	return nil
}

func (r *Result) noteSchemas(what string, versions []*subjects.Version) {
	for _, v := range versions {
		name := fmt.Sprintf("%s (id %d)", printable.Name(v.Subject), v.ID)
		r.Notes = append(r.Notes, appstate.Note{What: what, Name: name})
	}
}
