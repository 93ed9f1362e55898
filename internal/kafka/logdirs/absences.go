package logdirs

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// absencesFile holds the broker's notes of type replica.Absence, as package catchup encodes them. A missing
// or outdated file only makes an elected replica wait, so errors are not reported.
const absencesFile = ".kalda_absent"

// Membership returns the current state of the other brokers.
func (s *Set) Membership() replica.Membership {
	img := s.cfg.Image()
	return replica.Membership{Brokers: img, Offset: img.Offset, ChangedAt: s.cfg.BrokerChangedAt}
}

// LoadAbsences returns the first absencesFile that can be read, or nil.
func (s *Set) LoadAbsences() []byte {
	for _, d := range s.onlineDirs() {
		if content, err := vfs.ReadFile(s.cfg.FS, filepath.Join(d.path, absencesFile)); err == nil {
			return content
		}
	}
	return nil
}

// SaveAbsences replaces the absencesFile in each healthy directory, or removes it if content is nil. It
// reports whether that succeeded anywhere.
func (s *Set) SaveAbsences(content []byte) (saved bool) {
	for _, d := range s.onlineDirs() {
		var err error
		switch path := filepath.Join(d.path, absencesFile); {
		case d.Degraded():
			continue
		case content == nil:
			err = d.watchedFS.Remove(path)
		default:
			err = vfs.WriteFile(d.watchedFS, path, content)
		}
		saved = saved || err == nil || errors.Is(err, fs.ErrNotExist)
	}
	return saved
}
