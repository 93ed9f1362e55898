package backup

import (
	"context"
	"maps"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/transfer/apps"
	"github.com/kalda/kalda/internal/transfer/source"
)

// readApplications saves the quotas and the groups' settings, and names what a backup cannot hold.
func (b *backupRun) readApplications(ctx context.Context) {
	state := apps.Read(ctx, b.client, b.base.Applications, false)
	if apps.HidesSchemas(ctx, b.client) {
		state.Notes = append(state.Notes, apps.HiddenSchemas)
	}
	b.manifest.Applications = state
	for _, line := range appstate.Lines(state.Notes) {
		b.repo.Notice("the backup lacks " + line)
	}
}

// readShareGroups is readGroups for the start offsets of share groups.
func (b *backupRun) readShareGroups(ctx context.Context, copies []*partitionCopy, deadline time.Time) error {
	groups, err := source.ShareGroups(ctx, b.client, nil)
	for err != nil && time.Now().Before(deadline) && clock.Sleep(ctx.Done(), retryPause) {
		groups, err = source.ShareGroups(ctx, b.client, nil)
	}
	byPartition := map[ident.TopicPartition]*partitionCopy{}
	for _, p := range copies {
		byPartition[p.Partition] = p
		p.shareGroups = map[string]backupfile.Position{}
		if err != nil {
			maps.Copy(p.shareGroups, p.entry.ShareGroups)
		}
	}
	for _, g := range groups {
		for _, o := range g.Offsets {
			p := byPartition[o.Partition]
			if p == nil {
				continue
			}
			if o.Offset >= 0 {
				p.shareGroups[g.Name] = backupfile.Position{Offset: o.Offset}
			} else if earlier, ok := p.entry.ShareGroups[g.Name]; ok { // The broker may have failed to read it.
				p.shareGroups[g.Name] = earlier
			}
		}
	}
	return err
}
