package storage

import (
	"slices"

	replication "github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
)

// markInDoubt records that a replica may lack records that it once had, which also makes the start unclean.
func (in *Inspection) markInDoubt(tp seglog.TopicPartition) {
	in.treatAsUnclean = true
	in.inDoubt = append(in.inDoubt, tp)
}

// markAllInDoubt records that a directory may be outdated. The controller judges that by the broker epoch.
func (in *Inspection) markAllInDoubt(d *directory) {
	for _, f := range d.Folders {
		in.inDoubt = append(in.inDoubt, f.TopicPartition)
	}
}

// saveDoubts writes the replicas in doubt to a directory. It must run before any checkpoint is corrected,
// because the checkpoint may be the only evidence of the loss.
func (in *Inspection) saveDoubts(d *directory) error {
	if len(in.inDoubt) == 0 && !d.Copied || !slices.ContainsFunc(d.Folders, func(f *seglog.Folder) bool {
		return f.State == seglog.FolderLive
	}) {
		return nil // A replica without a folder is in doubt anyway.
	}
	doubts, all, err := seglog.LoadDoubts(in.fs, d.Path)
	if err != nil || all {
		return err
	}
	if d.Copied { // The node may have run since, but a move to a new disk must not wait for ever.
		for _, f := range d.Folders {
			doubts[f.TopicPartition] = max(doubts[f.TopicPartition], replication.DoubtCrashed.Stored())
		}
	}
	for _, tp := range in.inDoubt {
		doubts[tp] = replication.DoubtLost.Stored()
	}
	if in.withReserve(d, func() error { return seglog.SaveDoubts(in.fs, d.Path, doubts) }) != nil {
		return seglog.MarkAllInDoubt(in.fs, d.Path) // The disk may be full.
	}
	return nil
}
