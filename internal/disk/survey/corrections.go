package survey

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Save writes back BrokerEpoch, RecoveryPoints and StartOffsets, after the caller has corrected them and
// before the directory is opened. To have a log verified from its start, the caller deletes its entry in
// RecoveryPoints.
func Save(fsys vfs.FS, s *logdir.Survey) error {
	// The clean shutdown marker is written first. A caller that has found lost records changes BrokerEpoch, so
	// that the shutdown no longer counts as clean for the controller. Until that is on disk, the old checkpoints
	// may be the only evidence of the loss.
	if s.Clean {
		if err := vfs.WriteFile(fsys, s.PathOf(logdir.FileCleanShutdown),
			logdir.EncodeCleanShutdown(s.BrokerEpoch)); err != nil {
			return err
		}
	}
	save := func(name string, m map[ident.TopicPartition]batch.Offset) error {
		entries := make([]logdir.PartitionOffset, 0, len(m))
		for tp, o := range m {
			entries = append(entries, logdir.PartitionOffset{TopicPartition: tp, Offset: o})
		}
		return sidefile.SaveOffsets(fsys, s.PathOf(name), entries)
	}
	return errors.Join(save(logdir.FileStartOffsets, s.StartOffsets),
		save(logdir.FileRecoveryPoints, s.RecoveryPoints))
}

// Distrust durably removes the signs that the last run has lost no writes, so that the logs are recovered as
// after a power loss. It needs no space.
func Distrust(fsys vfs.FS, s *logdir.Survey) error {
	boot := s.PathOf(logdir.FileBootID)
	if err := ignoreMissing(fsys.Remove(s.PathOf(logdir.FileCleanShutdown))); err != nil {
		return err
	}
	content, err := vfs.ReadFile(fsys, boot)
	sameBoot, _ := sidefile.DecodeBootID(fsys, s.Path, content)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err != nil:
	case s.Copied && sameBoot: // No power loss can have left a gap; see compactionExplainsGap.
		err = fsys.Remove(boot)
	default:
		err = vfs.WriteInPlace(fsys, boot, nil, true)
	}
	return errors.Join(err, fsys.SyncDir(s.Path))
}

// RenameToStray durably renames the folder to end in -stray. Its log must not be open.
func RenameToStray(fsys vfs.FS, f *logdir.Folder) error {
	dir := filepath.Dir(f.Path)
	if err := fsys.Rename(f.Path, filepath.Join(dir, logdir.UniqueFolderName(f.Topic, f.Partition,
		logdir.SuffixDirStray))); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// SetUnusedAside durably renames the Unused segments, so that no broker reads them, and removes the files
// that were derived from them. After a crash in between, the next survey finds the rest.
func SetUnusedAside(fsys vfs.FS, f *logdir.Folder) error {
	for _, s := range f.Unused {
		for _, suffix := range []string{
			logdir.SuffixIndex, logdir.SuffixTimeIndex, logdir.SuffixTxnIndex, logdir.SuffixSnapshot,
		} {
			path := filepath.Join(f.Path, logdir.SegmentName(s.Base)+suffix)
			if err := ignoreMissing(fsys.Remove(path)); err != nil {
				return err
			}
		}
		kept, err := sidefile.UnusedDamagedName(fsys, f.SegmentPath(s.Base)+".unused")
		if err != nil {
			return err
		}
		if err := fsys.Rename(f.SegmentPath(s.Base), kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return fsys.SyncDir(f.Path)
}

// SaveTopicID writes the folder's partition.metadata durably.
func SaveTopicID(fsys vfs.FS, f *logdir.Folder, id [16]byte) error {
	path := filepath.Join(f.Path, logdir.FilePartitionMetadata)
	return vfs.WriteFile(fsys, path, logdir.EncodePartitionMetadata(id))
}

// CreateSwitchMarker durably creates the switch marker in a folder whose log is not open.
func CreateSwitchMarker(fsys vfs.FS, f *logdir.Folder) error {
	if err := vfs.CreateIfMissing(fsys, filepath.Join(f.Path, logdir.FileSwitchMarker)); err != nil {
		return err
	}
	return fsys.SyncDir(f.Path)
}
