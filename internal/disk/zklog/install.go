package zklog

import (
	"fmt"
	"path/filepath"
)

// incomingPrefix returns the prefix for the file name of a snapshot that is being installed. The prefix
// includes the current epoch. An Apache server ignores such a file, and may reach a later epoch in this
// directory. A leftover file then no longer has the expected prefix, and is not installed.
func incomingPrefix(e Epochs) string { return fmt.Sprintf("incoming.%d.", e.Current) }

// InstallSnapshot replaces the whole history by snap (Zab's SNAP), atomically and durably. The old logs may
// hold proposals that were never committed and must not be replayed or sent to a learner. The old logs and
// snapshots are therefore moved to a superseded.N subdirectory, and stay there until a purge.
func (s *Store) InstallSnapshot(snap *Snapshot) error {
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	if err := s.log.syncAndClose(); err != nil {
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
	s.log.setLastZxid(snap.Zxid)
	s.updateManifest(func(m *manifest) { m.add(snap.Zxid) })
	return nil
}

// finishInstall moves the old history to a superseded directory, and renames the incoming snapshot to its
// final path, which it returns.
func (s *Store) finishInstall(incoming dataFile) (string, error) {
	if err := s.retractManifest(0); err != nil {
		return "", err
	}
	if err := s.supersedeAll(); err != nil {
		return "", err
	}
	path := filepath.Join(s.snapDir, snapName(incoming.zxid)+incoming.suffix)
	if err := s.fs.Rename(incoming.path, path); err != nil {
		return "", err
	}
	return path, s.fs.SyncDir(s.snapDir)
}
