package storage

import (
	"slices"

	replication "github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
)

// doubt notes that a replica lacks records which it once had.
func (in *Inspection) doubt(tp seglog.TopicPartition) {
	in.unclean = true
	in.inDoubt = append(in.inDoubt, tp)
}

// saveDoubts records the replicas in doubt. It runs before any checkpoint is corrected, because that
// may be the only evidence of the loss.
func (in *Inspection) saveDoubts(d *directory) error {
	if len(in.inDoubt) == 0 || !slices.ContainsFunc(d.Folders, func(f *seglog.Folder) bool {
		return f.State == seglog.FolderLive
	}) {
		return nil // A replica without a folder is in doubt anyway.
	}
	doubts, all, err := seglog.LoadDoubts(in.fs, d.Path)
	if err != nil || all {
		return err
	}
	for _, tp := range in.inDoubt {
		doubts[tp] = uint8(replication.DoubtLost)
	}
	if in.withReserve(d, func() error { return seglog.SaveDoubts(in.fs, d.Path, doubts) }) != nil {
		return seglog.DoubtAll(in.fs, d.Path) // The disk may be full.
	}
	return nil
}
