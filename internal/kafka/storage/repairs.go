package storage

import (
	"slices"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// lostLogs returns startup.Dir.LostLogs. If the doubts cannot be read, the directory fails when it is opened.
func (in *Inspection) lostLogs(d *directory) map[ident.TopicPartition]bool {
	if !slices.ContainsFunc(d.Folders, (*logdir.Folder).IsReplaced) {
		return nil
	}
	doubts, _, _ := seglog.LoadDoubts(in.fs, d.Path)
	lost := map[ident.TopicPartition]bool{}
	for tp, level := range doubts {
		lost[tp] = replica.StoredDoubt(level) == replica.DoubtLost
	}
	return lost
}

// saveGaps runs before the signs of the gaps are removed. A full disk must still start, to free space.
func (in *Inspection) saveGaps(d *directory) error {
	for _, f := range d.GapsChanged {
		err := in.withReserve(d, func() error { return sidefile.SaveGaps(in.fs, f.Path, f.Gaps) })
		if err != nil && !vfs.LacksSpace(err) {
			return err
		}
	}
	return nil
}

// reinstateFolders runs last, because it changes the folders' paths. Until it has finished, a start comes to
// the same plan.
func (in *Inspection) reinstateFolders(d *directory) error {
	for _, r := range d.Reinstated {
		tp := r.Folder.TopicPartition
		if r.Partial != nil {
			name := logdir.ReplacedFolder{
				TopicID: r.Folder.TopicID, LastEpoch: r.Partial.LastEpoch, End: r.Partial.End(),
			}
			to := sidefile.UnusedReplacedPath(in.fs, d.Path, tp, name)
			if err := in.withReserve(d, func() error { return in.fs.Rename(r.Partial.Path, to) }); err != nil {
				return err
			}
		}
		if err := in.fs.Rename(r.Folder.Path, d.PathOf(tp.String())); err != nil {
			return err
		}
		r.Folder.Path = d.PathOf(tp.String())
		if err := in.fs.SyncDir(d.Path); err != nil {
			return err
		}
	}
	return nil
}
