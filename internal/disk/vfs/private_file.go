package vfs

import (
	"errors"
	"os"
	"path/filepath"
)

// Durability says what WritePrivateFile syncs.
type Durability int

// The degrees of durability, in rising order.
const (
	SyncNothing        Durability = iota // for a file that each start writes anew
	SyncContent                          // a power cut leaves the old content or the new
	SyncContentAndName                   // a power cut leaves the new content
)

// WritePrivateFile is WriteFile for an operating system's file that may hold secrets. Only its owner can read
// it, unless setAccess, which may be nil, changes its mode or owner before it gets its name. Several
// processes may write one name at once.
func WritePrivateFile(name string, data []byte, durability Durability, setAccess func(*os.File) error) error {
	dir := filepath.Dir(name)
	tmp, err := os.CreateTemp(dir, filepath.Base(name)+".*.tmp")
	if err != nil {
		return err
	}
	_, err = tmp.Write(data)
	if err == nil && setAccess != nil {
		err = setAccess(tmp)
	}
	if err == nil && durability >= SyncContent {
		err = tmp.Sync()
	}
	err = errors.Join(err, tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	if durability == SyncContentAndName {
		return OS().SyncDir(dir)
	}
	return nil
}
