package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/peer"
)

const (
	// maxResponseBytes allows for the largest fetch plus one batch, with room to spare.
	maxResponseBytes = 20 << 20
	// maxReconnectBackoff is short because an election waits for it.
	maxReconnectBackoff = 100 * time.Millisecond
)

// peers sends the core's requests. A new request abandons the earlier ones to its destination, and their
// connections, so that a parked Fetch never delays a Vote. Only the requests of a pipeline run side by side,
// each on a connection of its own. So a destination has at most Config.MaxFetches connections.
type peers struct {
	cfg         *Config
	ctx         context.Context
	stop        context.CancelFunc
	encoder     requestEncoder
	deliver     func(kraft.Input)
	workers     sync.WaitGroup
	idleWorkers chan func()          // Workers without a request receive from this channel.
	links       map[kraft.ID][]*link // Only the quorum's goroutine uses this map.
}

// link is one connection to a destination.
type link struct {
	client  *peer.Client
	addr    atomic.Pointer[string]
	abandon context.CancelFunc // It cancels the latest request.
	calls   atomic.Int32       // The requests that have not returned, including abandoned ones.
	failing atomic.Bool        // The latest request failed.
	warned  atomic.Bool        // A failure has been logged since the latest response.
}

func newPeers(cfg *Config, deliver func(kraft.Input)) *peers {
	p := &peers{cfg: cfg, deliver: deliver, links: map[kraft.ID][]*link{}, idleWorkers: make(chan func())}
	p.ctx, p.stop = context.WithCancel(context.Background())
	if cfg.ClusterID != "" {
		p.encoder.clusterID = &cfg.ClusterID
	}
	return p
}

func (p *peers) newLink() *link {
	l := &link{abandon: func() {}}
	var traffic *peer.Traffic
	if p.cfg.Metrics != nil {
		traffic = &p.cfg.Metrics.Channel
	}
	l.client = peer.New(peer.Config{
		Addr: func() (string, error) { return *l.addr.Load(), nil }, Network: p.cfg.Network,
		ClientID: "raft-client-" + strconv.Itoa(int(p.cfg.NodeID)), Adapt: requirePreVoteSupport,
		Idempotent: true, MaxResponseBytes: maxResponseBytes, MaxBackoff: maxReconnectBackoff, Traffic: traffic,
	})
	return l
}

// requirePreVoteSupport refuses to send a pre-vote to a peer older than Kafka 4.0, which would treat it as a
// vote.
func requirePreVoteSupport(req kmsg.Request) error {
	if r, ok := req.(*kmsg.VoteRequest); ok && r.Version < 2 && r.Topics[0].Partitions[0].PreVote {
		return fmt.Errorf("%w: a pre-vote needs Vote v2", peer.ErrUnsupportedVersion)
	}
	return nil
}

// send starts a request and never blocks. The response or the failure is passed to p.deliver.
func (p *peers) send(s kraft.Send) {
	l := p.linkFor(&s)
	l.calls.Add(1)
	l.addr.Store(new(net.JoinHostPort(s.Endpoint.Host, strconv.Itoa(int(s.Endpoint.Port)))))
	ctx, cancel := context.WithTimeout(p.ctx, p.cfg.RequestTimeout)
	l.abandon = cancel
	request := func() {
		defer cancel()
		result := p.call(ctx, l, &s)
		l.calls.Add(-1)
		p.deliver(result)
	}
	select {
	case p.idleWorkers <- request:
	default:
		p.workers.Go(func() { p.runWorker(request) })
	}
}

// linkFor chooses the link for a request, preferably one that is idle and connected. Unless the request is
// pipelined, it closes the destination's other links.
func (p *peers) linkFor(s *kraft.Send) *link {
	links := p.links[s.To]
	ready := slices.IndexFunc(links, func(l *link) bool { return l.calls.Load() == 0 && !l.failing.Load() })
	if len(links) == 0 || s.Pipelined && ready < 0 {
		added := p.newLink()
		p.links[s.To] = append(links, added)
		return added
	}
	chosen := links[max(ready, 0)]
	if s.Pipelined {
		return chosen
	}
	for _, l := range links {
		l.abandon()
		if l != chosen {
			p.workers.Go(l.client.Close)
		}
	}
	p.links[s.To] = slices.Replace(links, 0, len(links), chosen)
	return chosen
}

// runWorker runs requests until close is called. Workers are reused because a new goroutine would have to
// grow its stack, which would delay every commit. There are as many workers as requests were ever in flight
// at once.
func (p *peers) runWorker(request func()) {
	for {
		request()
		select {
		case request = <-p.idleWorkers:
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *peers) call(ctx context.Context, l *link, s *kraft.Send) kraft.Input {
	var body kraft.Response
	resp, err := l.client.Call(ctx, p.encoder.encode(s.Body))
	if err == nil {
		body, err = p.encoder.decodeResponse(resp, p.cfg.listenerName())
	}
	if err == nil {
		l.failing.Store(false)
		l.warned.Store(false)
		return kraft.IncomingResponse{RequestID: s.RequestID, Body: body}
	}
	unsupported := errors.Is(err, peer.ErrUnsupportedVersion)
	abandoned := errors.Is(err, context.Canceled) || errors.Is(err, peer.ErrClosed)
	if !unsupported && !abandoned {
		l.failing.Store(true)
		if s.Pipelined { // The leader may only be at its limit of connections. The next ordinary fetch tells.
			p.cfg.Logger.Debug("a pipelined fetch has failed", "error", err)
		} else if !l.warned.Swap(true) {
			p.cfg.Logger.Warn("cannot reach a member of the quorum; retrying", "error", err)
		}
	}
	return kraft.RequestFailed{
		RequestID: s.RequestID, Unsupported: unsupported,
		ConnectionRefused: peer.IsConnRefused(err),
	}
}

// close abandons all requests and waits for their goroutines.
func (p *peers) close() {
	p.stop()
	p.workers.Wait()
	for _, links := range p.links {
		for _, l := range links {
			l.client.Close()
		}
	}
}
