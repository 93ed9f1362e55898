// Package store keeps a node's copy of the schema registry's state, and appends to _schemas.
//
// Every node is a client of the partition's leader. One goroutine reads the log, every second and whenever a
// request asks for it. Any node may write, on the condition that the log still ends where its copy does.
// docs/adr/0019-schema-registry.md has the reasons.
package store

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const (
	pollInterval = time.Second
	retryPause   = 50 * time.Millisecond
	// quietFailures is how long reading may fail without a warning, as it does in any start or failover.
	quietFailures = 15 * time.Second
)

// Config connects a Store to its node.
type Config struct {
	ClusterID string
	Image     func() *meta.Image
	Network   transport.Network                 // with the node's inter-broker login
	Addr      func(meta.NodeID) (string, error) // of a broker
	// CreateTopic asks for _schemas to be created, and does not wait.
	CreateTopic func()
	// CheckTopic returns why the existing _schemas cannot hold a registry, or nil.
	CheckTopic func() error
	// CheckACLs returns why the node may have missed a revocation, or nil. The leader checks only the node's
	// own permission, so nothing is written then.
	CheckACLs func() error
	// ForeignGroup is the group that another registry's servers would join.
	ForeignGroup string
	Log          *slog.Logger
}

// Snapshot is the state at one position of the log. It is immutable.
type Snapshot struct {
	*subjects.State
	topicID     meta.UUID
	next        batch.Offset // the first offset that is not applied
	lastEpoch   batch.Epoch  // of the last applied batch, or -1
	leaderEpoch int32        // of the leader whose log is known to continue this one, or -1
}

// Store is safe for concurrent use.
type Store struct {
	cfg Config
	log *slog.Logger // rate-limited
	// Each has its own connections, so that an append that waits for its commit delays no read.
	reads, writes *peer.Pool[meta.NodeID]

	current   atomic.Pointer[Snapshot] // nil until the log has been read to its end
	failure   atomic.Pointer[error]    // the outcome of the last round
	nextRound atomic.Pointer[round]
	wakeup    chan struct{}
	writeSlot chan struct{}
	lostIDs   chan struct{} // wakes reserveLostIDs

	// position is where the reading goroutine continues, or nil for the start of the log. It differs from
	// current only while the log is read again.
	position *Snapshot
}

// round is one attempt to read to the end of the log. All who asked before it began share it.
type round struct {
	done chan struct{}
	err  error
}

// New returns a Store that does nothing until Run.
func New(cfg Config) *Store {
	s := &Store{
		cfg: cfg, log: obs.RateLimited(cfg.Log), wakeup: make(chan struct{}, 1), writeSlot: make(chan struct{}, 1),
		lostIDs: make(chan struct{}, 1), reads: newPool(&cfg), writes: newPool(&cfg),
	}
	s.nextRound.Store(&round{done: make(chan struct{})})
	s.failure.Store(new(errors.New("_schemas is still being loaded")))
	return s
}

// Run follows the log until ctx ends.
func (s *Store) Run(ctx context.Context) {
	defer s.reads.Close()
	defer s.writes.Close()
	var reserving sync.WaitGroup
	defer reserving.Wait()
	reserving.Go(func() { s.reserveLostIDs(ctx) })
	lastHealthy := time.Now()
	for ctx.Err() == nil {
		r := s.nextRound.Swap(&round{done: make(chan struct{})})
		r.err = s.catchUp(ctx)
		s.failure.Store(&r.err)
		close(r.done)
		if err := s.Err(); err == nil {
			lastHealthy = time.Now()
		} else if time.Since(lastHealthy) > quietFailures {
			s.log.Warn("the schema registry serves only the schemas that it knows already", "error", err)
			lastHealthy = time.Now()
		}
		if r.err != nil {
			clock.Sleep(ctx.Done(), retryPause)
		}
		select {
		case <-ctx.Done():
		case <-s.wakeup:
		case <-time.After(pollInterval):
		}
	}
}

// Err returns why the store is behind the log or must not write to it, or nil.
func (s *Store) Err() error {
	if err := s.cfg.CheckTopic(); err != nil {
		return err
	}
	return *s.failure.Load()
}

// Current returns the newest state that this node has, or nil while it loads.
func (s *Store) Current() *Snapshot { return s.current.Load() }

// Sync returns a state with all that the leader had committed when it was called. It tries until ctx ends.
func (s *Store) Sync(ctx context.Context) (*Snapshot, error) {
	for {
		r := s.nextRound.Load()
		clock.Wake(s.wakeup)
		select {
		case <-r.done:
			if r.err == nil {
				return s.Current(), nil
			}
			if isPermanent(r.err) {
				return nil, r.err
			}
		case <-ctx.Done():
			if err := s.Err(); err != nil {
				return nil, err
			}
			return nil, subjects.Timeout.Errorf("the leader of _schemas did not answer in time")
		}
	}
}

// SyncConfirmed is like Sync, but also makes sure that the leader has not been replaced without knowing it.
// Only such a state proves that something does not exist.
func (s *Store) SyncConfirmed(ctx context.Context) (*Snapshot, error) {
	if err := s.cfg.CheckTopic(); err != nil {
		return nil, err
	}
	for {
		snapshot, err := s.Sync(ctx)
		if err != nil {
			return nil, err
		}
		err = s.confirmLeader(ctx, snapshot.leaderEpoch)
		if err == nil {
			return snapshot, nil
		}
		if !clock.Sleep(ctx.Done(), retryPause) {
			return nil, err
		}
	}
}

// isPermanent reports whether an error needs the client or an operator, so that trying again is useless.
func isPermanent(err error) bool {
	refusal, ok := errors.AsType[*subjects.Error](err)
	return ok && refusal.Code != subjects.NoLeader
}
