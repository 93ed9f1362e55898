package quorum

import (
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// AppendTakeover durably appends the takeover t to the log in cfg.Dir, which makes one node the only voter.
// No node may be using that log, and it must end at the offset end. After an error or a crash the log must be
// discarded.
func AppendTakeover(cfg Config, end kraft.Offset, t *kraft.Takeover) error {
	return withOfflineStore(cfg, func(s *diskStore, disk kraft.DiskState) error {
		if disk.Log.End != end {
			return fmt.Errorf("%s ends at offset %d, but was expected to end at offset %d", s.dir, disk.Log.End, end)
		}
		batches, election := t.Plan(end, time.Now())
		return errors.Join(s.Append(batches), s.SaveElection(election), s.Sync())
	})
}

// withOfflineStore opens and loads a store for a command, calls fn, and closes the store. It fails at once
// where a node would wait for disk space.
func withOfflineStore(cfg Config, fn func(*diskStore, kraft.DiskState) error) (err error) {
	cfg.setDefaults()
	s, err := openDiskStore(&cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	noRetry := make(chan struct{})
	close(noRetry)
	s.quit = noRetry
	disk, err := s.Load()
	if err != nil {
		return err
	}
	return fn(s, disk)
}
