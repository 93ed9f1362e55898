package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/disk/journal"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// replayBufferBytes bounds the entries that a replay collects in memory before it writes them.
const replayBufferBytes = 8 << 20

// replayJournal applies the journal that an unclean shutdown has left, before any log is opened. The steps
// are:
//
//  1. Find the segments that have a journal marker.
//  2. Write the journal's entries into them, and sync them. After a crash, the next startup repeats this.
//  3. Keep a copy of a damaged journal file, and remove the journal.
//
// The result is a state that the power loss could also have left without a journal, so the recovery of the
// logs need not know about the journal.
func (d *Dir) replayJournal() error {
	files, err := journal.Files(d.fs, d.path)
	if err != nil || len(files) == 0 && !d.lastRunSynced {
		return err
	}
	targets, err := d.findJournalTargets()
	if err != nil {
		return err
	}
	r := journalReplay{dir: d, targets: targets}
	damage, err := journal.Read(d.fs, d.path, r.add)
	if err != nil {
		return err
	}
	if err := r.writeBuffers(true); err != nil {
		return err
	}
	// Markers without any entry mean that the journal was not needed yet, or that it was removed or emptied.
	if len(damage) > 0 || len(targets) > 0 && !r.sawEntry {
		if err := d.distrustLastRun(); err != nil {
			return err
		}
	}
	for _, place := range damage {
		kept, err := unusedDamagedName(d.fs, place.Path)
		if err == nil {
			err = d.fs.Rename(place.Path, kept)
		}
		if err != nil {
			return err
		}
		d.opts.Logger.Error("the journal is damaged: logs of this directory may lack their last synced records, which only other replicas can restore",
			"file", place.Path, "position", place.Position, "keptAs", kept)
	}
	if r.replayedBytes > 0 {
		d.opts.Logger.Info("replayed the journal into the segments", "path", d.path, "bytes", r.replayedBytes)
	}
	return journal.Remove(d.fs, d.path)
}

// replayTarget is what a replay writes for one token, the number by which journal entries name their segment
// (see journalMarker).
type replayTarget struct {
	paths    []string // the marked segment; more than one only if a folder was copied by hand
	size     int64    // of the segment before the replay
	position int64    // where buffer belongs in the segment
	buffer   []byte   // consecutive entries that are not written yet
	replayed bool     // The journal has an entry for this token.
}

// findJournalTargets returns the segments that have a journal marker, by token.
func (d *Dir) findJournalTargets() (map[uint64]*replayTarget, error) {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	targets := map[uint64]*replayTarget{}
	for _, e := range entries {
		folder := newFolder(filepath.Join(d.path, e.Name()), e)
		if folder == nil || !e.IsDir() || folder.State == FolderDeleted {
			continue
		}
		files, err := d.fs.ReadDir(folder.Path)
		if err != nil && folder.State != FolderStray { // A stray is not served, and may belong to another user.
			return nil, err
		}
		for _, file := range files {
			base, token, ok := parseJournalMarker(file.Name())
			if !ok {
				continue
			}
			size, err := sizeIfWritable(d.fs, folder.SegmentPath(base))
			deleted := errors.Is(err, fs.ErrNotExist) // by retention
			if deleted || errors.Is(err, fs.ErrPermission) && folder.State == FolderStray {
				continue
			} else if err != nil {
				return nil, err
			}
			if targets[token] == nil {
				targets[token] = &replayTarget{size: size}
			}
			targets[token].paths = append(targets[token].paths, folder.SegmentPath(base))
		}
	}
	return targets, nil
}

// sizeIfWritable returns the size of a file, or the error that keeps it from being opened for writing.
func sizeIfWritable(fsys vfs.FS, path string) (int64, error) {
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// journalReplay joins the consecutive entries of each segment into few writes.
type journalReplay struct {
	dir           *Dir
	targets       map[uint64]*replayTarget
	bufferedBytes int
	replayedBytes int64
	bootIDErased  bool
	sawEntry      bool
}

func (r *journalReplay) add(e journal.Entry) error {
	r.sawEntry = true
	t := r.targets[e.Target]
	if t == nil {
		return nil
	}
	// A segment that lacks an entry has lost writes, even if the machine has not restarted: the directory may be
	// a copy. Recovery must then verify the logs as after a power loss.
	if e.Position+int64(len(e.Data)) > t.size && !r.bootIDErased {
		if err := r.dir.eraseBootID(); err != nil {
			return err
		}
		r.bootIDErased = true
	}
	if e.Position != t.position+int64(len(t.buffer)) {
		if err := r.write(t, false); err != nil {
			return err
		}
		t.position = e.Position
	}
	t.buffer, t.replayed = append(t.buffer, e.Data...), true
	r.replayedBytes += int64(len(e.Data))
	if r.bufferedBytes += len(e.Data); r.bufferedBytes < replayBufferBytes {
		return nil
	}
	return r.writeBuffers(false)
}

// writeBuffers writes the buffers of all targets. If sync is set, it also syncs every segment that the replay
// has written.
func (r *journalReplay) writeBuffers(sync bool) error {
	r.bufferedBytes = 0
	return forEachInParallel(slices.Collect(maps.Values(r.targets)), func(t *replayTarget) error {
		return r.write(t, sync && t.replayed)
	})
}

func (r *journalReplay) write(t *replayTarget, sync bool) error {
	if len(t.buffer) == 0 && !sync {
		return nil
	}
	for _, path := range t.paths {
		err := r.dir.RetryIfDiskFull(func() error { return overwrite(r.dir.fs, path, t.buffer, t.position, sync) })
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	t.position, t.buffer = t.position+int64(len(t.buffer)), nil
	return nil
}

// overwrite writes data at a position of an existing file.
func overwrite(fsys vfs.FS, path string, data []byte, position int64, sync bool) error {
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(data, position); err == nil && sync {
		err = fileSyncFailure(f, f.Datasync())
	}
	return errors.Join(err, f.Close())
}
