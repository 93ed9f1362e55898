package sim

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
	"github.com/kalda/kalda/internal/quorum/quorumtest"
)

// kraftNode is one replica: a disk that outlives its engines.
type kraftNode struct {
	k        *KRaft
	id       kraft.ID
	cfg      kraft.Config
	store    *quorumtest.MemStore
	replaced *quorumtest.MemStore // the disk it had before replaceDisk
	engine   *quorum.Engine       // nil: down
	m        *machine
	boots    int
	applied  int64 // the most that a machine of this node ever had
	doomed   int   // disk operations until the power fails; 0: it doesn't
	pending  map[uint64]func(kraft.Response)
	tags     uint64
	skew     time.Duration // how far its clock has jumped ahead
	timer    time.Time

	holdUntil time.Time // the network delays all its messages until then
}

func (n *kraftNode) now() time.Time { return n.k.now.Add(n.skew) }

var errPower = errors.New("the power failed")

// boot starts an engine on the disk.
func (n *kraftNode) boot() {
	if n.engine != nil || n.k.failure != nil {
		return
	}
	n.boots++
	n.pending, n.m = map[uint64]func(kraft.Response){}, &machine{n: n}
	cfg := quorum.EngineConfig{
		Core: n.cfg, SnapshotBytes: 8000, SnapshotInterval: time.Hour, RetentionBytes: 1, Retention: -1,
		Logger: slog.New(slog.DiscardHandler), Spawn: n.spawn, StartJob: n.startJob,
	}
	cfg.Core.Seed += uint64(n.boots)
	e, err := quorum.NewEngine(cfg, &riskyStore{n.store, n}, n.m, n, n.now())
	if err != nil {
		n.k.fail("node %d doesn't start: %v", n.id, err)
		return
	}
	n.engine = e
	if err := e.Begin(n.now()); err != nil {
		n.k.fail("node %d doesn't start: %v", n.id, err)
		return
	}
	n.flush()
}

// spawn writes snapshots later, as another thread would.
func (n *kraftNode) spawn(work func() func()) {
	boot := n.boots
	n.k.after(n.k.between(0, 50*time.Millisecond), func() {
		if n.engine == nil || n.boots != boot {
			return
		}
		work()()
		n.flush()
	})
}

// startJob runs a disk job later, or when the engine waits for it. A few jobs outlast the fetch timeout.
func (n *kraftNode) startJob(job func()) (wait func()) {
	boot, run := n.boots, sync.OnceFunc(job)
	limit := 5 * time.Millisecond
	if n.k.Faults && n.k.chance(1) {
		limit = 4 * time.Second
	}
	n.k.after(n.k.between(0, limit), func() {
		if n.engine != nil && n.boots == boot {
			run()
			n.flush()
		}
	})
	return run
}

// crash loses everything that isn't synced, or all but a part of it.
func (n *kraftNode) crash() {
	if n.engine == nil {
		return
	}
	n.engine, n.doomed = nil, 0
	keep := 0
	if u := n.store.Unsynced(); u > 0 {
		keep = n.k.rng.IntN(u + 1)
	}
	n.store = n.store.Crash(keep)
}

func (n *kraftNode) flush() {
	if n.engine == nil {
		return
	}
	if err := n.engine.Flush(n.now()); err != nil {
		if !errors.Is(err, errPower) {
			n.k.fail("node %d stops: %v", n.id, err)
		}
		n.crash()
		n.k.after(n.k.between(0, 3*time.Second), n.boot)
		return
	}
	n.arm()
}

// arm wakes the engine at its deadline.
func (n *kraftNode) arm() {
	at := n.engine.Deadline()
	if at.IsZero() || at.Equal(n.timer) {
		return
	}
	n.timer = at
	boot := n.boots
	n.k.after(max(0, at.Sub(n.now())), func() {
		if n.engine != nil && n.boots == boot && n.timer.Equal(at) {
			n.timer = time.Time{}
			n.flush()
		}
	})
}

func (n *kraftNode) step(in kraft.Input) {
	if n.engine == nil {
		return
	}
	n.engine.Step(n.now(), in)
	if n.k.chance(80) {
		n.flush()
		return
	}
	n.k.after(time.Millisecond, n.flush) // more inputs may share this round
}

// Send implements quorum.Outbox.
func (n *kraftNode) Send(s kraft.Send) {
	n.k.check.fetch(n, &s)
	to := n.k.nodes[s.Endpoint.Port-1]
	boot := n.boots
	answer := func(r kraft.Response) {
		n.k.carry(to.id, n.id, func() {
			if n.boots == boot {
				n.step(kraft.IncomingResponse{RequestID: s.RequestID, Body: received(r)})
			}
		})
	}
	n.k.carry(n.id, to.id, func() {
		if to.engine == nil || n.k.FastFailover && n.k.Faults && n.k.chance(0.5) {
			if n.k.chance(70) {
				n.k.carry(to.id, n.id, func() {
					if n.boots == boot {
						n.step(kraft.RequestFailed{RequestID: s.RequestID, ConnectionRefused: true})
					}
				})
			}
			return
		}
		to.tags++
		to.pending[to.tags] = answer
		to.step(kraft.IncomingRequest{RequestID: to.tags, Body: s.Body})
	})
}

// Reply implements quorum.Outbox.
func (n *kraftNode) Reply(r kraft.Reply) {
	if fn := n.pending[r.RequestID]; fn != nil {
		delete(n.pending, r.RequestID)
		fn(r.Body)
	}
}

// received is what a response is on the other side.
func received(r kraft.Response) kraft.Response {
	f, ok := r.(*kraft.FetchResponse)
	if !ok {
		return r
	}
	c := *f
	var err error
	c.Batches, err = kraft.ParseBatches(slices.Clone(f.Records))
	c.HasInvalidData = err != nil
	return &c
}

// carry is the network.
func (k *KRaft) carry(from, to kraft.ID, deliver func()) {
	if k.blocked[[2]kraft.ID{from, to}] || k.Faults && k.chance(2) {
		return
	}
	held := max(0, k.nodes[from-1].holdUntil.Sub(k.now), k.nodes[to-1].holdUntil.Sub(k.now))
	k.after(held+k.between(time.Millisecond, 15*time.Millisecond), deliver)
	if k.Faults && k.chance(2) {
		k.after(k.between(time.Millisecond, 3*time.Second), deliver)
	}
}

// riskyStore is the disk while the power may fail: before an operation, or in its middle.
type riskyStore struct {
	*quorumtest.MemStore
	n *kraftNode
}

func (s *riskyStore) fails() bool {
	if s.n.doomed == 0 {
		return false
	}
	s.n.doomed--
	return s.n.doomed == 0
}

func (s *riskyStore) SaveElection(e kraft.Election) error {
	if s.fails() {
		return errPower
	}
	return s.MemStore.SaveElection(e)
}

func (s *riskyStore) Append(b []kraft.Batch) error {
	if s.fails() {
		return errPower
	}
	return s.MemStore.Append(b)
}

func (s *riskyStore) Sync() error {
	if s.fails() {
		return errPower
	}
	return s.MemStore.Sync()
}

func (s *riskyStore) Truncate(to kraft.Offset) error {
	if s.fails() {
		return errPower
	}
	return s.MemStore.Truncate(to)
}

func (s *riskyStore) InstallSnapshot(id kraft.SnapshotID) error {
	if s.fails() {
		return errPower
	}
	err := s.MemStore.InstallSnapshot(id)
	if err != nil { // Nothing damages bytes here, and the engine would only fetch the snapshot again.
		s.n.k.fail("node %d has not assembled the leader's snapshot: %v", s.n.id, err)
	}
	return err
}
