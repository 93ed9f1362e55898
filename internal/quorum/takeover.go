package quorum

import (
	"errors"
	"fmt"
	"math"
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

// MakeSoleVoter makes v the only voter of the dynamic quorum whose log is in cfg.Dir. No node may be using
// that log. The change is a single batch, so a crash leaves either the old voters or the new one.
func MakeSoleVoter(cfg Config, v kraft.Voter) error {
	return withOfflineStore(cfg, func(s *diskStore, disk kraft.DiskState) error {
		if disk.Log.End == 0 {
			return fmt.Errorf("the log in %s is empty", s.dir)
		}
		epoch := max(disk.Election.Epoch, disk.Log.LastEpoch())
		if epoch > math.MaxInt32-2*kraft.RebuildEpochGap {
			return fmt.Errorf("epoch %d of the log in %s is too high to be raised", epoch, s.dir)
		}
		t := kraft.Takeover{Voter: v, Epoch: epoch + kraft.RebuildEpochGap, Dynamic: true}
		batches, _ := t.Plan(disk.Log.End, time.Now()) // A start takes the epoch from the log.
		return errors.Join(s.Append(batches), s.Sync())
	})
}

// withOfflineStore opens and loads a store for a command, calls fn, and closes the store. It fails at once
// where a node would wait for disk space.
func withOfflineStore(cfg Config, fn func(*diskStore, kraft.DiskState) error) (err error) {
	cfg.setDefaults()
	s, err := loadDiskStore(&cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	noRetry := make(chan struct{})
	close(noRetry)
	s.quit = noRetry
	return fn(s.diskStore, s.state)
}
