package zklog

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
)

// supersededPrefix names the directories that hold what InstallSnapshot and TruncateTo have taken out of the
// history.
const supersededPrefix = "superseded."

// supersededFiles collects the files of one such operation.
type supersededFiles struct {
	store *Store
	dirs  map[string]string // by parent, since logs and snapshots may be on different file systems
}

// dirBeside returns the operation's subdirectory in the directory of f, and creates it at first use.
func (a *supersededFiles) dirBeside(f file) (string, error) {
	parent := filepath.Dir(f.path)
	if dir, ok := a.dirs[parent]; ok {
		return dir, nil
	}
	dir, err := a.store.unusedPath(filepath.Join(parent, supersededPrefix))
	if err != nil {
		return "", err
	}
	a.dirs[parent] = dir
	return dir, errors.Join(a.store.fs.MkdirAll(dir, 0o755), a.store.fs.SyncDir(parent))
}

// move takes files of one directory out of the history, durably.
func (a *supersededFiles) move(files ...file) error {
	dir, err := a.dirBeside(files[0])
	if err != nil {
		return err
	}
	fsys := a.store.fs
	for _, f := range files {
		if err := fsys.Rename(f.path, filepath.Join(dir, f.name)); err != nil {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(dir), fsys.SyncDir(filepath.Dir(dir)))
}

// supersede moves the logs and snapshots of dir into a new subdirectory.
func (s *Store) supersede(dir string) error {
	logs, logsErr := list(s.fs, dir, logPrefix)
	snapshots, err := list(s.fs, dir, snapPrefix)
	if err = errors.Join(logsErr, err); err != nil || len(logs)+len(snapshots) == 0 {
		return err
	}
	aside := supersededFiles{store: s, dirs: map[string]string{}}
	return aside.move(append(logs, snapshots...)...)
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
