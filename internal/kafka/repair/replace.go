package repair

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// replaceLoop has the logs with a missing file or an unreadable sector copied again. Each round decides
// afresh, so a replica whose error passes, or whose source goes away, keeps its log and rejoins the ISR.
func (r *repairer) replaceLoop(ctx context.Context) {
	var previous map[*partition.Partition]logdirs.Unreadable
	for clock.Sleep(ctx.Done(), checkInterval) {
		current := r.Dirs.UnreadableLogs()
		for p := range previous {
			if _, persists := current[p]; !persists {
				p.SetNeedsNewLog(false)
				r.OnDamage(p)
			}
		}
		for p, unreadable := range current {
			r.replaceStep(ctx, p, unreadable)
			r.OnDamage(p)
		}
		previous = current
	}
}

// replaceStep first makes a replica leave the ISR, and in a later round sets its log aside.
func (r *repairer) replaceStep(ctx context.Context, p *partition.Partition, u logdirs.Unreadable) {
	role := p.Role()
	canSupply := func(id meta.NodeID) bool {
		return id != r.NodeID && r.serves(ctx, id, p, role.LeaderEpoch, u.Offset)
	}
	switch {
	case !slices.ContainsFunc(role.ISR, canSupply):
		r.limitedLog.Error("a segment is missing or unreadable, and no in-sync replica can supply it: restore the file, or delete the records up to its end",
			"partition", p.String(), "offset", u.Offset, "error", u.Err)
		p.SetNeedsNewLog(false)
		r.Dirs.ForgetFileErrors(p)
	case !p.NeedsNewLog():
		r.Log.Error("a segment is missing or unreadable: the replica leaves the ISR to be copied again",
			"partition", p.String(), "offset", u.Offset, "error", u.Err)
		p.SetNeedsNewLog(true)
	case role.Following && !role.Recovering && !role.InISR(r.NodeID):
		stray, err := r.Dirs.SetAside(p, role.LeaderEpoch)
		if err != nil {
			r.limitedLog.Error("cannot set an unreadable log aside yet", "partition", p.String(), "error", err)
			return
		}
		r.Log.Warn("copying an unreadable log again from its leader; delete the old folder once the replica is in sync",
			"partition", p.String(), "oldFolder", stray)
	}
}

// serves reports whether another replica answers a fetch at an offset without an error.
func (r *repairer) serves(
	ctx context.Context, id meta.NodeID, p *partition.Partition, leaderEpoch int32, offset batch.Offset,
) bool {
	client := r.newClient(id)
	defer client.Close()
	_, err := fetch(ctx, client, newFetchRequest(p, leaderEpoch, offset))
	return err == nil
}
