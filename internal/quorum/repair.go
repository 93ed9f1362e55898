package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// apply carries out the repair. The log must not be open. After a crash at any step, the folder is either
// usable or repaired again by the next start.
//
//  1. If records are lost, record that in the quorum-state file, and move them to .damaged files.
//  2. Remove the log before the snapshot, as retention would.
//  3. Rename the damaged snapshots.
func (r *Repair) apply() error {
	if err := r.removeIndexes(); err != nil {
		return err
	}
	if r.LosesRecords {
		if err := recordLoss(r.fs, r.dir, r.election, r.formerEnd()); err != nil {
			return err
		}
		if err := r.cutTail(); err != nil {
			return err
		}
	}
	if err := r.cutHead(); err != nil {
		return err
	}
	for _, path := range slices.Backward(r.damagedSnapshots) {
		if err := r.setAside(path, r.fs.Rename); err != nil {
			return err
		}
	}
	return nil
}

// recordLoss durably raises e.Lost to end.
func recordLoss(fsys vfs.FS, dir string, e *kraft.Election, end kraft.EpochEnd) error {
	if e.Lost.Before(end) {
		e.Lost = end
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, quorumStateFile), encodeElection(e))
}

// removeIndexes leaves it to the next opening of the log to build them again.
func (r *Repair) removeIndexes() error {
	for _, suffix := range []string{".index", ".timeindex"} {
		files, err := listOffsetFiles(r.fs, r.dir, suffix)
		if err != nil {
			return err
		}
		if err := r.remove(files); err != nil {
			return err
		}
	}
	return nil
}

func (r *Repair) cutTail() error {
	segments, end := r.scan.segments, r.scan.kept.place
	if len(segments) == 0 {
		return nil
	}
	for _, s := range slices.Backward(segments[end.segment+1:]) {
		if err := r.setAside(s.path, r.fs.Rename); err != nil {
			return err
		}
	}
	last := segments[end.segment]
	if end.position == last.size {
		return nil
	}
	copyTail := func(from, to string) error { return r.copyFrom(from, to, end.position) }
	if err := r.setAside(last.path, copyTail); err != nil {
		return err
	}
	f, err := r.fs.OpenFile(last.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(end.position), f.Sync(), f.Close())
}

// cutHead makes the first segment begin at the snapshot's end.
func (r *Repair) cutHead() error {
	segments, start := r.scan.segments, r.scan.start.place
	if len(segments) == 0 {
		return nil
	}
	first := segments[start.segment]
	if r.scan.state == beforeRun {
		start.position = first.size
	}
	obsolete := slices.Concat(r.covered, segments[:start.segment])
	path := filepath.Join(r.dir, fmt.Sprintf("%020d%s", r.Snapshot.Offset, segmentSuffix))
	if first.path != path || start.position > 0 {
		if err := r.copyFrom(first.path, path, start.position); err != nil {
			return err
		}
		obsolete = append(obsolete, first)
	}
	return r.remove(slices.DeleteFunc(obsolete, func(f offsetFile) bool { return f.path == path }))
}

// copyFrom atomically and durably makes the file to a copy of the file from, beginning at position.
func (r *Repair) copyFrom(from, to string, position int64) error {
	temporary := filepath.Join(r.dir, "repair.tmp")
	if err := r.fs.RemoveAll(temporary); err != nil {
		return err
	}
	if err := vfs.CopyFile(r.fs, from, temporary, position); err != nil {
		return errors.Join(err, r.fs.RemoveAll(temporary))
	}
	return errors.Join(r.fs.Rename(temporary, to), r.fs.SyncDir(r.dir))
}

func (r *Repair) remove(files []offsetFile) error {
	for _, f := range files {
		if err := r.fs.Remove(f.path); err != nil {
			return err
		}
	}
	return r.fs.SyncDir(r.dir)
}

// setAside durably moves or copies a file to a name with the suffix .damaged that is not taken.
func (r *Repair) setAside(path string, transfer func(from, to string) error) error {
	to := path + ".damaged"
	for n := 2; ; n++ {
		switch _, err := r.fs.Stat(to); {
		case errors.Is(err, fs.ErrNotExist):
			return errors.Join(transfer(path, to), r.fs.SyncDir(r.dir))
		case err != nil:
			return err
		}
		to = fmt.Sprintf("%s.damaged.%d", path, n)
	}
}
