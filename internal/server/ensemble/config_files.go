package ensemble

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// configFiles keeps a changing membership beside zoo.cfg, in the files that Apache ZooKeeper uses:
// zoo.cfg.dynamic.<version> for the active one and zoo.cfg.dynamic.next for a proposed one.
type configFiles struct {
	zoo    *zoocfg.Config
	stored *zab.Membership // the one that zoo.cfg leads to
}

func (f *configFiles) proposedPath() string { return f.zoo.Path + ".dynamic.next" }

func (f *configFiles) loadProposed() (m *zab.Membership, err error) {
	text, err := os.ReadFile(f.proposedPath())
	if !f.zoo.Bool("reconfigEnabled") || errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		m, err = parseMembership(string(text))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.proposedPath(), err)
	}
	return m, nil
}

func (f *configFiles) store(active, proposed *zab.Membership) error {
	if active.Version != f.stored.Version {
		if err := f.storeActive(active); err != nil {
			return err
		}
		f.stored = active
	}
	if proposed != nil {
		return vfs.WriteFile(vfs.OS(), f.proposedPath(), []byte(proposed.Text()))
	}
	if err := os.Remove(f.proposedPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return vfs.OS().SyncDir(filepath.Dir(f.zoo.Path))
}

func (f *configFiles) storeActive(m *zab.Membership) error {
	dynamic, err := filepath.Abs(fmt.Sprintf("%s.dynamic.%x", f.zoo.Path, int64(m.Version)))
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(vfs.OS(), dynamic, []byte(m.Lines)); err != nil {
		return err
	}
	static, err := filepath.EvalSymlinks(f.zoo.Path)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(static)
	if err != nil {
		return err
	}
	if f.stored.Version == 0 {
		if err := writeLike(static, f.zoo.Path+".bak", text); err != nil {
			return err
		}
	}
	members := membersOf(m)
	self, _ := members.Server(f.zoo.MyID)
	if text, err = zoocfg.PointToDynamicFile(text, dynamic, self); err != nil {
		return fmt.Errorf("%s: %w", static, err)
	}
	return writeLike(static, static, text)
}

// writeLike replaces a file atomically, with the permissions of a model: zoo.cfg may hold passwords.
func writeLike(model, path string, data []byte) error {
	info, err := os.Stat(model)
	if err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if err != nil {
		return err
	}
	_, err = tmp.Write(data)
	if err = errors.Join(err, tmp.Chmod(info.Mode().Perm()), tmp.Sync(), tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	return vfs.OS().SyncDir(filepath.Dir(path))
}
