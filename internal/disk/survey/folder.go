package survey

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Folder surveys a log's folder whatever its name is.
func Folder(fsys vfs.FS, path string) *logdir.Folder {
	f := &logdir.Folder{Path: path, State: logdir.FolderLive}
	reader{f, fsys}.read()
	return f
}

// reader fills in a Folder.
type reader struct {
	*logdir.Folder
	fs vfs.FS
}

// read fills in the Folder from its files. Of a folder that is neither live nor replaced, it reads only the
// topic id.
func (f reader) read() {
	if f.BrokenLink != "" {
		return
	}
	f.TopicID, f.Err = sidefile.ReadTopicID(f.fs, f.Path)
	if errors.Is(f.Err, logdir.ErrCorrupt) {
		f.TopicIDErr, f.Err = f.Err, nil
	}
	if f.Err != nil || f.State != logdir.FolderLive && !f.IsReplaced() {
		return
	}
	f.Err = f.listFiles()
	if f.BrokenLink != "" {
		return
	}
	for i := 0; i < len(f.Segments) && f.Err == nil; i++ {
		f.Err = f.measureSegment(i)
	}
	if len(f.Segments) > 1 || len(f.Segments) == 1 && f.Segments[0].Base > 0 {
		f.FirstEpochStart = f.Segments[0].Base
		if epochs, _ := loadEpochs(f.fs, f.Path); len(epochs) > 0 { // An unreadable file proves nothing.
			f.FirstEpochStart = epochs[0].Start
		}
	}
}

// listFiles fills in the fields that the folder's listing gives, without opening any file.
func (f reader) listFiles() error {
	entries, err := f.fs.ReadDir(f.Path)
	lastLog := batch.Offset(-1) // In the listing, a segment's log file comes before its time index.
	for _, e := range entries {
		base, suffix, ok := logdir.ParseSegmentName(e.Name())
		switch {
		case e.Name() == logdir.FileSwitchMarker:
			f.HasSwitchMarker = true
		case e.Name() == logdir.FileResetMarker:
			f.ResetInterrupted = true
		case e.Name() == logdir.FileGaps:
			f.Gaps, _ = sidefile.LoadGaps(f.fs, f.Path) // An unreadable file proves nothing.
		case !ok || e.IsDir():
			// A node cannot run if any file of its metadata log is out of reach.
		case vfs.IsBrokenLink(e) && (suffix == logdir.SuffixLog || f.String() == logdir.MetadataLogName):
			f.BrokenLink = filepath.Join(f.Path, e.Name())
		case suffix == logdir.SuffixLog:
			f.Segments, lastLog = append(f.Segments, logdir.SegmentExtent{Base: base, End: base}), base
		case strings.HasPrefix(suffix, logdir.SuffixLog+logdir.SuffixDamaged):
			f.HasDamagedFiles, lastLog = true, base
		case strings.HasSuffix(suffix, logdir.SuffixSwap):
			f.SwapInterrupted = true
		case suffix == logdir.SuffixLog+logdir.SuffixDeleted:
			// Its indexes may not be renamed yet. If they are, any others belong to the result of a compaction.
			// A kill between the renames of that result then looks like a loss, which costs one needless copy.
			if !hasName(entries, logdir.SegmentName(base)+logdir.SuffixTimeIndex+logdir.SuffixDeleted) {
				lastLog = base
			}
			f.HasExpiredSegments = f.HasExpiredSegments || len(f.Segments) == 0
		case suffix == logdir.SuffixSnapshot:
			f.LastSnapshotOffset = base
		case suffix == logdir.SuffixTimeIndex && base != lastLog:
			if info, err := e.Info(); err == nil && info.Size() > 0 {
				f.OrphanIndexes = append(f.OrphanIndexes, base)
			}
		}
	}
	return err
}

func hasName(sorted []fs.DirEntry, name string) bool {
	_, found := slices.BinarySearchFunc(sorted, name, func(e fs.DirEntry, name string) int {
		return strings.Compare(e.Name(), name)
	})
	return found
}

// ConfirmedEpoch returns a leader epoch that the folder's log has certainly reached, or -1 if the epoch
// file is empty or unreadable. No checksum covers the epoch in a batch's header, so the result is the lower
// of f.LastEpoch, which is from the last batch's header, and the newest epoch in the epoch file. It is safe
// to call even if the log has been opened since the survey that returned f.
func ConfirmedEpoch(fsys vfs.FS, f *logdir.Folder) batch.Epoch {
	epochs, _ := loadEpochs(fsys, f.Path) // An unreadable file confirms nothing.
	if len(epochs) == 0 {
		return -1
	}
	return min(f.LastEpoch, epochs[len(epochs)-1].Epoch)
}

func loadEpochs(fsys vfs.FS, folder string) ([]logdir.EpochEntry, error) {
	b, err := vfs.ReadFile(fsys, filepath.Join(folder, logdir.FileEpochs))
	if err != nil {
		return nil, err
	}
	return logdir.DecodeEpochs(b)
}
