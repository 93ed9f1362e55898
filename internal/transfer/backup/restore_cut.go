package backup

import (
	"context"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// cutPlan keeps a time limit from dividing transactions.
func (r *restoreRun) cutPlan(ctx context.Context, plan *backupfile.Manifest) error {
	c := r.timeline.NewPlanCut(plan)
	if c == nil {
		return nil
	}
	err := r.repo.withPatience(r.Timeout).scan(ctx, plan, c.Needs, func(p pack) error {
		for _, e := range p.entries {
			if e.Batches != nil {
				c.Add(p.id, e.Chunk)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, note := range c.Apply() {
		r.repo.Notice(note)
	}
	return nil
}

// reportOpen tells of the transactions that a restored partition has no marker for.
func (r *restoreRun) reportOpen(p *partitionRestore) {
	risk := ""
	if r.manifest.Cut == backupfile.CutUnproved || p.topic.saved.Unselected || r.SkipDamaged {
		risk = "; they may be committed in other partitions"
	}
	r.repo.noticef("%v ends with open transactions (%d), which are aborted%s", p.target.Partition, p.open, risk)
}
