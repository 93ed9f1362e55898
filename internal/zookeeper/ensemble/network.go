package ensemble

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/disk/zklog"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/platform/garbage"
	"github.com/kalda/kalda/internal/zookeeper/zabnet"
)

const (
	maxPeerEvents = 16        // reads from other servers that may wait for the engine
	maxDiffBytes  = 128 << 20 // read from the log for one DIFF
	minPeerPacket = 16 << 20  // a learner's PING lists all its active sessions, whatever jute.maxbuffer is
)

// network connects the engine to the other servers. It is the node's zab.Network, in the engine's turns,
// and the sockets' zabnet.Handler, on their goroutines.
type network struct {
	e       *engine
	s       *Server
	sockets *zabnet.Peers
	slots   chan []jute.Packet // one reusable buffer for each event that may wait

	snapSyncs, diffSyncs atomic.Int64 // being sent
	beyondQuorum         atomic.Int64 // the members that a quorum does not need

	// Owned by the engine.
	links     []*zabnet.Link
	snapshots map[zab.LinkID]*ztree.Tree // received and not yet installed
}

func newNetwork(e *engine) *network {
	s, z := e.s, e.s.zoo
	n := &network{
		e: e, s: s, slots: make(chan []jute.Packet, maxPeerEvents), snapshots: map[zab.LinkID]*ztree.Tree{},
	}
	for range maxPeerEvents {
		n.slots <- nil
	}
	replyTimeout := z.Duration(zksetting.QuorumCnxnTimeoutMs)
	if replyTimeout <= 0 {
		replyTimeout = zabConfig(z).SyncTimeout
	}
	n.sockets = zabnet.New(zabnet.Config{
		ID: z.MyID, Network: s.clients.Network, Log: s.limitedLog, Handler: n, Security: s.security.Quorum,
		ListenOnAllIPs: z.Bool(zksetting.QuorumListenOnAllIPs), DialTimeout: z.Duration(zksetting.CnxTimeout),
		ReplyTimeout: replyTimeout, MaxRequest: max(minPeerPacket, 2*s.opts.maxFrame), MaxQueued: s.opts.maxQueued,
		BindTimeout:      time.Duration(z.Int(zksetting.ElectionPortBindRetry)) * time.Second,
		ProgressInterval: zabConfig(z).Tick / 4,
		InitTimeout:      zabConfig(z).InitTimeout,
		QueueLimit:       n.queueLimit,
	})
	return n
}

// queueLimit returns how many bytes may wait now for one link, or for a learner's disk. The spare memory is
// divided among the servers that can lag while a quorum goes on writing.
func (n *network) queueLimit() int {
	o := &n.s.opts
	spare := n.s.spareMemory() / max(n.beyondQuorum.Load(), 1)
	return max(o.assuredQueued, int(min(spare, int64(o.maxQueued))))
}

// AskToCallBack asks another member of the ensemble whether it can reach this server.
func (s *Server) AskToCallBack(ctx context.Context, member int64) reach.Answer {
	return s.engine.peers.sockets.AskToCallBack(ctx, member)
}

// OnNotification implements zabnet.Handler.
func (n *network) OnNotification(from int64, m jute.Notification) {
	n.e.call(func() { n.e.node.Notified(n.e.now, from, m) })
}

// OnPackets implements zabnet.Handler. It waits while the engine is behind.
func (n *network) OnPackets(l *zabnet.Link, packets []jute.Packet) {
	select {
	case <-n.e.done:
	case slot := <-n.slots:
		slot = append(slot, packets...)
		n.e.inbox.addEvent(func() {
			n.receive(l, slot)
			clear(slot)
			n.slots <- slot[:0]
		})
		n.e.tryTurn()
	}
}

func (n *network) receive(l *zabnet.Link, packets []jute.Packet) {
	e := n.e
	if !l.Closed() && !slices.Contains(n.links, l) {
		n.links = append(n.links, l)
	}
	proposals := int64(0)
	for i := 0; i < len(packets) && !l.Closed(); i++ {
		if packets[i].Type == jute.PacketProposal {
			proposals++
		}
		garbage.Pace(len(packets[i].Data))
		e.node.Receive(e.now, l.ID, packets[i])
	}
	n.s.metrics.LearnerProposals.Add(proposals)
	if e.status.State != jute.Leading && e.disk.backlog > n.queueLimit() {
		l.Abort(fmt.Errorf("this server's disk is too slow: %d bytes are waiting to be written (kalda.maxQuorumQueueBytes)", e.disk.backlog))
	}
}

// OnSnapshot implements zabnet.Handler.
func (n *network) OnSnapshot(l *zabnet.Link, snap jute.Packet, r *bufio.Reader) error {
	loader := n.s.newSecondTree(func() error {
		n.e.call(func() {
			if !l.Closed() && n.e.status.Phase == zab.Discovery {
				n.e.dropTree()
			}
		})
		return nil
	})
	if err := zklog.ReadStream(r, loader); err != nil {
		return err
	}
	tree, err := loader.Finish(snap.Zxid)
	if err != nil {
		return err
	}
	n.e.call(func() {
		n.snapshots[l.ID] = tree
		n.receive(l, []jute.Packet{snap})
	})
	return nil
}

func (n *network) takeSnapshot(link zab.LinkID) *ztree.Tree {
	defer delete(n.snapshots, link)
	return n.snapshots[link]
}

// OnProgress implements zabnet.Handler.
func (n *network) OnProgress(l *zabnet.Link) { n.e.call(func() { n.e.node.Progressed(n.e.now, l.ID) }) }

// OnQuorumPort implements zabnet.Handler.
func (n *network) OnQuorumPort(open bool) {
	n.e.post(func() { n.e.node.QuorumPortChanged(n.e.now, open) })
}

// OnListenFailed implements zabnet.Handler.
func (n *network) OnListenFailed(cause error) { n.s.fail(cause) }

// OnLinkClosed implements zabnet.Handler.
func (n *network) OnLinkClosed(l *zabnet.Link, cause error) {
	if errors.Is(cause, io.EOF) {
		cause = errors.New("the other server closed the connection")
	}
	n.e.call(func() {
		delete(n.snapshots, l.ID)
		if !l.Closed() {
			n.Close(l.ID)
			n.e.node.LinkClosed(n.e.now, l.ID, cause)
		}
	})
}

func (n *network) link(id zab.LinkID) *zabnet.Link {
	return n.links[slices.IndexFunc(n.links, func(l *zabnet.Link) bool { return l.ID == id })]
}

func (n *network) flush() {
	for _, l := range n.links {
		l.Flush()
	}
}

// Notify implements zab.Network.
func (n *network) Notify(to zab.ServerID, m jute.Notification) { n.sockets.Notify(to, m) }

// Dial implements zab.Network.
func (n *network) Dial(to zab.ServerID) zab.LinkID {
	l := n.sockets.Dial(to)
	n.links = append(n.links, l)
	return l.ID
}

// Send implements zab.Network.
func (n *network) Send(link zab.LinkID, p jute.Packet) { n.link(link).Send(&p) }

// Close implements zab.Network.
func (n *network) Close(link zab.LinkID) {
	n.link(link).Close()
	n.links = slices.DeleteFunc(n.links, (*zabnet.Link).Closed)
}

// SendCatchUp implements zab.Network. A View is immutable, so commits continue while it is streamed.
func (n *network) SendCatchUp(link zab.LinkID, c zab.CatchUp) {
	n.e.applyCommitted()
	view, voter := n.s.View(), n.e.node.Membership().IsVoter(c.Learner)
	n.link(link).Transfer(func(w io.Writer) error { return n.writeCatchUp(w, c, view, voter) })
}

func (n *network) writeCatchUp(w io.Writer, c zab.CatchUp, view *ztree.View, voter bool) error {
	began, packets := time.Now(), c.Packets(n.readLog)
	running, limitKey, total := &n.diffSyncs, zksetting.LeaderMaxConcurrentDiffSyncs, &n.s.metrics.DiffSyncs
	if packets == nil {
		packets = []jute.Packet{{Type: jute.PacketSnap, Zxid: view.Zxid()}}
		running, limitKey, total = &n.snapSyncs, zksetting.LeaderMaxConcurrentSnapSyncs, &n.s.metrics.SnapSyncs
	}
	defer running.Add(-1)
	if running.Add(1) > int64(n.s.zoo.Int(limitKey)) && !voter {
		return fmt.Errorf("too many learners are synchronizing (%s)", limitKey)
	}
	total.Inc()
	out := bufio.NewWriterSize(w, largeBuf)
	for i := range packets {
		_, _ = out.Write(packets[i].Append(out.AvailableBuffer())) // Flush returns the first error.
	}
	err := out.Flush()
	if err == nil && packets[0].Type == jute.PacketSnap {
		err = n.s.snapshotOf(view).EncodeStream(w)
	}
	if err == nil {
		n.s.log.Info("sent a learner the data that it lacks", "server", c.Learner, "by", packets[0].Type,
			"zxid", view.Zxid(), "ms", time.Since(began).Milliseconds())
	}
	return err
}

// readLog is a zab.LogReader. The log is used up to snapshotSizeFactor times the size of a snapshot.
func (n *network) readLog(after, through jute.Zxid) (base jute.Zxid, proposals []zab.Proposal, ok bool) {
	factor := n.s.zoo.Float(zksetting.SnapshotSizeFactor)
	size, err := n.s.store.NewestSnapshotSize()
	if err != nil || size == 0 || factor < 0 {
		return 0, nil, false
	}
	limit := min(maxDiffBytes, n.s.opts.memory.Of(memory.LargestBacklog))
	if factor > 0 {
		limit = int64(min(float64(limit), factor*float64(size)))
	}
	base, entries, err := n.s.store.ReadDiff(after, through, limit)
	if err != nil && !errors.Is(err, zklog.ErrNotFound) {
		n.s.log.Warn("cannot read the log for a learner; sending a snapshot", "error", err)
	}
	for _, e := range entries {
		proposals = append(proposals, zab.Proposal{Zxid: e.Zxid, Data: e.Data})
	}
	return base, proposals, err == nil
}
