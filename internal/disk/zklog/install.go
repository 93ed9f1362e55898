package zklog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
)

// supersededPrefix names the directories that hold a history which InstallSnapshot replaced.
const supersededPrefix = "superseded."

// incomingPrefix precedes the name of a snapshot that is being installed. It includes the current epoch, so
// that a leftover has no effect once an Apache server, which ignores it, has taken the folder further.
func incomingPrefix(e Epochs) string { return fmt.Sprintf("incoming.%d.", e.Current) }

// InstallSnapshot replaces the whole history by snap (Zab's SNAP), atomically and durably. The old logs may
// hold proposals that were never committed and must not be replayed or sent to a learner. They move to a
// subdirectory with the old snapshots, and stay there until a purge.
func (s *Store) InstallSnapshot(snap *Snapshot) error {
	s.snapshots.Lock()
	defer s.snapshots.Unlock()
	if err := s.log.release(); err != nil {
		return err
	}
	epochs, err := s.readEpochs()
	if err != nil {
		return err
	}
	incoming, err := s.writeSnapshot(incomingPrefix(epochs), snap)
	if err != nil {
		return err
	}
	// The snapshot is now the history: after a crash, Recover finishes the installation.
	s.verifiedFrom.Store(int64(snap.Zxid))
	if _, err := s.finishInstall(incoming); err != nil {
		return s.log.fail("install a snapshot", err)
	}
	s.log.reset(snap.Zxid)
	s.updateManifest(func(m *manifest) { m.add(snap.Zxid) })
	return nil
}

// finishInstall moves the old history aside and gives the incoming snapshot its final path.
func (s *Store) finishInstall(incoming file) (string, error) {
	if err := s.retractManifest(0); err != nil {
		return "", err
	}
	for _, dir := range s.dirs() {
		if err := s.supersede(dir); err != nil {
			return "", err
		}
	}
	path := filepath.Join(s.snapDir, snapName(incoming.zxid)+incoming.suffix)
	if err := s.fs.Rename(incoming.path, path); err != nil {
		return "", err
	}
	return path, s.fs.SyncDir(s.snapDir)
}

// supersede moves the logs and snapshots of dir into a new subdirectory.
func (s *Store) supersede(dir string) error {
	logs, logsErr := list(s.fs, dir, logPrefix)
	snapshots, err := list(s.fs, dir, snapPrefix)
	if err = errors.Join(logsErr, err); err != nil || len(logs)+len(snapshots) == 0 {
		return err
	}
	aside, err := s.unusedPath(filepath.Join(dir, supersededPrefix))
	if err != nil {
		return err
	}
	if err := s.fs.MkdirAll(aside, 0o755); err != nil {
		return err
	}
	for _, f := range append(logs, snapshots...) {
		if err := s.fs.Rename(f.path, filepath.Join(aside, f.name)); err != nil {
			return err
		}
	}
	return errors.Join(s.fs.SyncDir(aside), s.fs.SyncDir(dir))
}

// unusedPath appends to prefix the lowest number for which no file exists.
func (s *Store) unusedPath(prefix string) (string, error) {
	for n := 1; ; n++ {
		path := prefix + strconv.Itoa(n)
		if _, err := s.fs.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return path, nil
		} else if err != nil {
			return "", err
		}
	}
}
