package zabnet

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/zoocfg"
)

// bindBackoff paces the attempts at an address that cannot be bound.
var bindBackoff = clock.Backoff{First: 10 * time.Millisecond, Max: time.Second}

// maxListenWait is the longest BindTimeout that Listen waits for. With a longer one the server starts
// meanwhile, because a pod's name may resolve only after it has answered a readiness probe.
const maxListenWait = 3 * time.Second

// Listen starts to keep the quorum and election ports bound to the addresses of this server's line. It fails
// if the election port gets none of them within BindTimeout. If that is too long to wait for, the Handler is
// told of the failure instead.
func (p *Peers) Listen() error {
	started, failed := make(chan struct{}), make(chan error, 1)
	b := &binder{Peers: p, began: time.Now(), quorumOpen: true}
	p.wg.Go(func() {
		if err := b.run(sync.OnceFunc(func() { close(started) })); err != nil && !b.listenWaits() {
			p.cfg.Handler.OnListenFailed(err)
		} else {
			failed <- err
		}
	})
	select {
	case <-started:
		return nil
	case err := <-failed:
		return err
	}
}

func (p *Peers) listenWaits() bool {
	return 0 < p.cfg.BindTimeout && p.cfg.BindTimeout <= maxListenWait
}

// SetLeading says whether this server leads, and so needs a quorum port that it shares with other members.
func (p *Peers) SetLeading(leading bool) {
	if p.leading.Swap(leading) != leading {
		clock.Wake(p.rebind)
	}
}

// binder is the state of the goroutine that binds the ports. Binding may have to wait for a name server.
type binder struct {
	*Peers
	began      time.Time
	everBound  bool // the election port has had an address
	quorumOpen bool // what the Handler was told
	failing    bool // and logged as such
}

// run calls started once Listen may return.
func (b *binder) run(started func()) error {
	limit, failures := b.cfg.BindTimeout, 0
	for {
		var retry <-chan time.Time
		err := b.bind()
		if b.everBound || !b.listenWaits() {
			started()
		}
		switch {
		case err == nil:
			failures = 0
		case !b.everBound && limit > 0 && time.Since(b.began) >= limit:
			return fmt.Errorf("binding the ports of server.%d, which myid says is this server: %w; "+
				"if myid is right and the host name becomes resolvable only after the start, raise electionPortBindRetry; "+
				"if the address is not this machine's own, set quorumListenOnAllIPs=true", b.cfg.ID, err)
		default:
			failures++
			retry = time.After(bindBackoff.Pause(failures))
		}
		select {
		case <-b.ctx.Done():
			return nil
		case <-b.rebind:
		case <-retry:
		}
	}
}

// bind makes one attempt at every address that is wanted and not bound.
func (b *binder) bind() error {
	self, shared := b.ownLine()
	quorumAddrs := self.QuorumAddrs()
	if shared && !b.leading.Load() {
		quorumAddrs = nil
	}
	err := errors.Join(b.quorum.Bind(quorumAddrs...), b.election.Bind(self.ElectionAddrs()...))
	b.everBound = b.everBound || b.election.Addr() != nil
	if open := shared || b.quorum.Addr() != nil; open != b.quorumOpen {
		b.quorumOpen = open
		b.cfg.Handler.OnQuorumPort(open)
	}
	if err != nil && !b.failing {
		b.cfg.Log.Warn("cannot listen on an address in this server's server.N line; retrying", "error", err)
	} else if err == nil && b.failing {
		b.cfg.Log.Info("listening again on every address in this server's server.N line")
	}
	b.failing = err != nil
	return err
}

// ownLine returns the addresses to bind, and whether another member may use the same quorum port on this
// host.
//
// Only a leader needs the quorum port. Holding it anyway lets learners connect before the leader has finished
// its election. Names do not tell which members share a host, but those that do have different election
// ports.
func (p *Peers) ownLine() (self zoocfg.Server, shared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	self = p.servers[p.cfg.ID]
	self.Addrs = slices.Clone(self.Addrs)
	for i, own := range self.Addrs {
		collides := func(a zoocfg.Address) bool {
			return a.QuorumPort == own.QuorumPort && a.ElectionPort != own.ElectionPort
		}
		for id, other := range p.servers {
			shared = shared || id != self.ID && slices.ContainsFunc(other.Addrs, collides)
		}
		if p.cfg.ListenOnAllIPs {
			self.Addrs[i].Host = ""
		}
	}
	return self, shared
}
