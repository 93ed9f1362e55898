package zklog

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// supersededPrefix names the directories that hold what InstallSnapshot and TruncateTo have taken out of the
// history. Each operation has a higher number than all before it.
const supersededPrefix = "superseded."

// supersededFiles collects the files that one InstallSnapshot or TruncateTo takes out of the history.
type supersededFiles struct {
	store   *Store
	name    string // The subdirectory's name. Logs and snapshots may be on different disks and get one each.
	created []string
}

func (s *Store) newSuperseded() (*supersededFiles, error) {
	older, err := listSuperseded(s.fs, s.dirs())
	number := 1
	if len(older) > 0 {
		number = older[0].number + 1
	}
	return &supersededFiles{store: s, name: supersededPrefix + strconv.Itoa(number)}, err
}

// dirBeside returns the operation's subdirectory in the directory of f, and creates it at first use.
func (sf *supersededFiles) dirBeside(f dataFile) (string, error) {
	parent := filepath.Dir(f.path)
	dir := filepath.Join(parent, sf.name)
	if slices.Contains(sf.created, dir) {
		return dir, nil
	}
	sf.created = append(sf.created, dir)
	return dir, errors.Join(sf.store.fs.MkdirAll(dir, 0o755), sf.store.fs.SyncDir(parent))
}

// move takes files of one directory out of the history, durably.
func (sf *supersededFiles) move(files ...dataFile) error {
	dir, err := sf.dirBeside(files[0])
	if err != nil {
		return err
	}
	fsys := sf.store.fs
	for _, f := range files {
		if err := fsys.Rename(f.path, filepath.Join(dir, f.name)); err != nil {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(dir), fsys.SyncDir(filepath.Dir(dir)))
}

// supersedeAll takes all logs and snapshots out of the history.
func (s *Store) supersedeAll() error {
	superseded, err := s.newSuperseded()
	if err != nil {
		return err
	}
	for _, dir := range s.dirs() {
		logs, logsErr := listFiles(s.fs, dir, logPrefix)
		snapshots, err := listFiles(s.fs, dir, snapPrefix)
		if err = errors.Join(logsErr, err); err == nil && len(logs)+len(snapshots) > 0 {
			err = superseded.move(append(logs, snapshots...)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// supersededDir is a directory named superseded.N.
type supersededDir struct {
	path   string
	number int
}

// listSuperseded returns the superseded directories in parents, newest first.
func listSuperseded(fsys vfs.FS, parents []string) (dirs []supersededDir, err error) {
	for _, parent := range parents {
		entries, err := fsys.ReadDir(parent)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			digits, ours := strings.CutPrefix(e.Name(), supersededPrefix)
			if number, err := strconv.Atoi(digits); ours && err == nil && e.IsDir() {
				dirs = append(dirs, supersededDir{filepath.Join(parent, e.Name()), number})
			}
		}
	}
	slices.SortStableFunc(dirs, func(a, b supersededDir) int { return cmp.Compare(b.number, a.number) })
	return dirs, nil
}

// oldSuperseded lists the superseded directories to purge. Each InstallSnapshot or TruncateTo has its own
// directory number. Of the numbers whose directories hold a snapshot, the keep newest are retained, and so
// are the keep newest of the others. The two kinds are counted separately, so that a few truncated log
// records never cause the purge of a whole snapshot.
func oldSuperseded(fsys vfs.FS, snapDir, logDir string, keep int) (paths []string, err error) {
	dirs, err := listSuperseded(fsys, slices.Compact([]string{snapDir, logDir}))
	if err != nil {
		return nil, err
	}
	seen := map[bool]int{} // The directory numbers seen so far, counted by whether they hold a snapshot.
	for i, dir := range dirs {
		snapshots, err := listFiles(fsys, filepath.Join(snapDir, filepath.Base(dir.path)), snapPrefix)
		if err != nil {
			return nil, err
		}
		hasTree := len(snapshots) > 0
		if i == 0 || dir.number != dirs[i-1].number {
			seen[hasTree]++
		}
		if seen[hasTree] > keep {
			paths = append(paths, dir.path)
		}
	}
	return paths, nil
}
