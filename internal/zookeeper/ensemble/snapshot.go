package ensemble

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/disk/zklog"
	"github.com/kalda/kalda/internal/format/jute"
)

// snapshotter schedules snapshots and writes them in the background, from immutable Views.
type snapshotter struct {
	s       *Server
	wg      sync.WaitGroup
	running atomic.Bool
	held    atomic.Int64 // the bytes of the Views that are being written, also at an operator's request

	// The next snapshot is due when the log has grown by more than either of these. The engine owns them.
	txns  int
	bytes int64

	mu     sync.Mutex
	last   jute.Zxid
	lastAt time.Time
}

// pickThresholds picks the next thresholds at random, so that the servers do not all write snapshots at once.
func (p *snapshotter) pickThresholds() {
	half := p.s.opts.snapCount / 2
	p.txns = half + rand.IntN(max(1, half))
	p.bytes = 0
	if limit := p.s.opts.snapBytes / 2; limit > 0 {
		p.bytes = limit + rand.Int64N(limit)
	}
}

// due reports whether this much log since the last snapshot calls for a new one.
func (p *snapshotter) due(txns int, bytes int64) bool {
	if txns <= p.txns && (p.bytes == 0 || bytes <= p.bytes) {
		return false
	}
	p.pickThresholds()
	return true
}

// startWrite writes a snapshot in the background, unless the previous one is still being written.
func (p *snapshotter) startWrite(v *ztree.View) {
	if p.running.Swap(true) {
		p.s.log.Warn("skipping a snapshot: the previous one is still being written")
		return
	}
	p.wg.Go(func() {
		defer p.running.Store(false)
		if _, err := p.s.saveSnapshot(v); err != nil {
			p.s.log.Error("cannot write a snapshot; keeping the logs, and trying again when the next one is due", "error", err)
		}
	})
}

func (p *snapshotter) record(zxid jute.Zxid, began time.Time) {
	p.s.metrics.SnapshotTime.ObserveMs(time.Since(began))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last, p.lastAt = zxid, time.Now()
}

func (s *Server) snapshotOf(v *ztree.View) *zklog.Snapshot {
	zxid := v.Zxid()
	snap := &zklog.Snapshot{Zxid: zxid, Sessions: v.Sessions(), ACLs: v.ACLs(), Nodes: v.Nodes()}
	if s.opts.digest {
		snap.Digest = &zklog.Digest{Zxid: zxid, Value: v.Digest()}
	}
	if s.opts.lastZxidInSnapshot {
		snap.LastZxid = &zxid
	}
	return snap
}

// saveSnapshot writes a snapshot of a View.
func (s *Server) saveSnapshot(v *ztree.View) (path string, err error) {
	s.snapshots.held.Add(v.Bytes())
	defer s.snapshots.held.Add(-v.Bytes())
	began := time.Now()
	path, size, err := s.store.SaveSnapshot(s.snapshotOf(v))
	if err != nil {
		return "", err
	}
	s.metrics.Snapshots.Inc()
	s.snapshots.record(v.Zxid(), began)
	s.log.Info("snapshot written", "file", path, "bytes", size, "ms", time.Since(began).Milliseconds())
	return path, nil
}

// firstSnapshot writes the snapshot that a start needs. A log without any snapshot would not be trusted.
// Otherwise a member of an ensemble writes none, because the end of its log may never commit.
func (s *Server) firstSnapshot(db *database) error {
	s.snapshots.s = s
	s.snapshots.pickThresholds()
	outdated := s.zoo.Standalone && (dropOrphans(db.tree) || db.recovery.ReplayedTxns > 0)
	switch {
	case db.blank:
	case db.recovery.SnapshotInfo == nil:
		_, err := s.saveSnapshot(db.tree.View())
		return err
	default:
		s.snapshots.last = db.recovery.SnapshotInfo.Zxid
		if outdated {
			s.snapshots.startWrite(db.tree.View())
		}
	}
	return nil
}

// TakeSnapshot writes a snapshot of the committed state, once the log has caught up with it.
func (s *Server) TakeSnapshot() (path string, zxid jute.Zxid, err error) {
	var view *ztree.View
	var saved string
	var saveErr error
	e, done := s.engine, make(chan struct{})
	e.post(func() {
		view = s.View()
		if e.status.Phase != zab.Broadcast {
			saveErr = errors.New(noQuorum)
			close(done)
			return
		}
		e.disk.enqueue(func() error {
			s.snapshots.wg.Go(func() {
				saved, saveErr = s.saveSnapshot(view)
				close(done)
			})
			return nil
		})
	})
	if !e.await(done) {
		return "", 0, errStopped
	}
	return saved, view.Zxid(), saveErr
}
