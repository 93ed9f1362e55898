package backup

import (
	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// applyVerdict keeps a topic read-only if its backup is not whole, unless the operator has accepted that. The
// records that the store has lost are left to skipTo, which meets them in order.
func (r *restoreRun) applyVerdict(p *partitionRestore) {
	t, index := p.topic, int(p.target.Partition.Partition)
	for _, fault := range backup.Judge(t.saved, index, nil) {
		switch {
		case fault.Kind == backup.OfTopic && index > 0: // The first partition reports it.
		case fault.Kind == backup.Stopped && p.goal < p.saved.End: // The time limit comes before the stop.
		case fault.Cause == backupfile.CauseGroups && r.NoGroups:
		case fault.Cause == backupfile.CauseACLs && r.ACLs == WithoutACLs:
		case r.SkipDamaged:
			r.repo.noticef("--skip-damaged accepts that the backup is not whole: %s", fault.Text)
		default:
			r.repo.problemf("the backup is not whole: %s. %s", fault.Text, t.otherBackupAdvice())
			t.failed = true
		}
	}
}

// otherBackupAdvice says how to go on without this backup, which alone can finish a topic that it has begun.
func (t *topicRestore) otherBackupAdvice() string {
	if t.exists {
		return "Choose another with --backup, or accept that with --skip-damaged"
	}
	return "Delete the unfinished topic " + t.name + " and choose another with --backup, or accept that with --skip-damaged"
}
