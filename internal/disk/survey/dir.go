package survey

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// parallelFolderReads is how many folders are read at once. On a cold cache they mostly wait for the disk.
const parallelFolderReads = 8

// Dir surveys a log directory. One that does not exist is empty.
func Dir(fsys vfs.FS, path string) (*logdir.Survey, error) {
	s, err := list(fsys, path)
	if err != nil {
		return nil, err
	}
	if s.MetadataLog != nil {
		reader{s.MetadataLog, fsys}.read()
	}
	readFolders(fsys, s.Folders)
	return s, nil
}

// Logs is like Dir, but covers only the folders and the checkpoint entries of some logs. The directory may be
// in use, if those logs are not.
func Logs(fsys vfs.FS, path string, names []ident.TopicPartition) (*logdir.Survey, error) {
	s, err := list(fsys, path)
	if err != nil {
		return nil, err
	}
	wanted := map[ident.TopicPartition]bool{}
	for _, tp := range names {
		wanted[tp] = true
	}
	isOther := func(tp ident.TopicPartition, _ batch.Offset) bool { return !wanted[tp] }
	maps.DeleteFunc(s.RecoveryPoints, isOther)
	maps.DeleteFunc(s.StartOffsets, isOther)
	maps.DeleteFunc(s.CleanedOffsets, isOther)
	s.MetadataLog = nil
	s.Folders = slices.DeleteFunc(s.Folders, func(f *logdir.Folder) bool {
		mayBeShortened := f.State != logdir.FolderLive
		return !wanted[f.TopicPartition] && !(mayBeShortened && slices.ContainsFunc(names, f.IsNamedAfter))
	})
	readFolders(fsys, s.Folders)
	return s, nil
}

// list returns the survey of a directory's own files, with its folders unread.
func list(fsys vfs.FS, path string) (*logdir.Survey, error) {
	s := &logdir.Survey{Path: path, BrokerEpoch: -1}
	entries, err := fsys.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if err := addEntry(fsys, s, e); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func readFolders(fsys vfs.FS, folders []*logdir.Folder) {
	var wg sync.WaitGroup
	var next atomic.Int64
	for range min(parallelFolderReads, len(folders)) {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(len(folders)); i = next.Add(1) {
				reader{folders[i-1], fsys}.read()
			}
		})
	}
	wg.Wait()
}

// addEntry adds one file or folder of the log directory to the survey. Folders are only listed
// here, and are read afterwards.
func addEntry(fsys vfs.FS, s *logdir.Survey, e fs.DirEntry) (err error) {
	path := filepath.Join(s.Path, e.Name())
	var content []byte
	switch e.Name() {
	case logdir.FileCleanShutdown:
		content, err = vfs.ReadFile(fsys, path)
		s.Clean, s.BrokerEpoch = true, logdir.DecodeCleanShutdown(content)
	case logdir.FileBootID:
		content, err = vfs.ReadFile(fsys, path)
		s.SameBoot, s.Copied = sidefile.DecodeBootID(fsys, s.Path, content)
	case logdir.FileRecoveryPoints:
		s.RecoveryPoints, err = sidefile.LoadOffsetMap(fsys, path)
	case logdir.FileStartOffsets:
		s.StartOffsets, err = sidefile.LoadOffsetMap(fsys, path)
	case logdir.FileCleanedOffsets:
		s.CleanedOffsets, err = sidefile.LoadOffsetMap(fsys, path)
	case logdir.MetadataLogName:
		if e.IsDir() || vfs.IsBrokenLink(e) { // A migration back to ZooKeeper mode leaves a plain file here.
			s.MetadataLog = newFolder(path, e)
		}
	default:
		if f := newFolder(path, e); f != nil && (e.IsDir() || vfs.IsBrokenLink(e)) {
			s.Folders = append(s.Folders, f)
		}
	}
	if errors.Is(err, logdir.ErrCorrupt) { // OpenDir reports a corrupt checkpoint, and treats it as empty.
		return nil
	}
	return err
}

// newFolder returns the Folder for an entry of a log directory, without reading the folder. It returns nil if
// the entry is not named like a partition.
func newFolder(path string, e fs.DirEntry) *logdir.Folder {
	tp, state, ok := logdir.ParseFolderName(e.Name())
	if !ok {
		return nil
	}
	f := &logdir.Folder{TopicPartition: tp, Path: path, State: state, IsLink: vfs.IsLink(e)}
	if vfs.IsBrokenLink(e) {
		f.BrokenLink = path
	}
	return f
}
