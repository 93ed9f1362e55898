package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/console"
	"github.com/kalda/kalda/internal/console/access"
	"github.com/kalda/kalda/internal/console/pages"
	"github.com/kalda/kalda/internal/console/zkquery"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/ensemble/security"
	"github.com/kalda/kalda/internal/transport"
)

// Console is a server's web console. It is a zkquery.Source, also for a Kafka node in the same process.
type Console struct {
	admin    *Admin
	security *security.Settings
	listener *console.Server // nil without one
	history  obs.History
	stop     chan struct{}
	sampler  sync.WaitGroup
}

// StartConsole serves the console, metrics and health at kalda.http.listener. If that is not set it tries
// fallback, unless that is empty, and carries on without a listener if the port is taken.
func (a *Admin) StartConsole(fallback string, protection *security.Settings) (*Console, error) {
	const key = "kalda.http.listener"
	c := &Console{admin: a, security: protection, stop: make(chan struct{})}
	if a.config.IsSet(key) {
		if err := c.listen(a.config.Text(key)); err != nil {
			return nil, err
		}
	} else if err := c.listen(fallback); err != nil {
		a.log.Warn("continuing without the web console", "error", err)
	}
	c.sampler.Go(c.sample)
	return c, nil
}

func (c *Console) listen(addr string) (err error) {
	if addr == "" {
		return nil
	}
	a := c.admin
	registry := new(obs.Registry)
	console.RegisterReady(registry, c.ready)
	registry.OnScrape(func(emit func(obs.Sample)) {
		a.scrape(func(s obs.Sample) {
			if len(s.Values) == 0 || !c.security.Clients.Authenticates() { // The only label holds names of znodes.
				emit(s)
			}
		})
	})
	registerCertificateExpiry(registry, c.security)
	cfg := console.Config{Addr: addr, Metrics: registry.Handler(), Ready: c.ready, Log: a.log}
	if c.security.Console != nil {
		cfg.TLS = c.security.Console.ServerConfig()
	}
	if a.config.Bool("kalda.console.enable") {
		contents := access.Contents(a.config.Text("kalda.console.contents"))
		if a.config.Path == "" && !a.config.IsSet("kalda.console.contents") {
			contents = access.ContentsLoopback
		}
		cfg.Pages = pages.New(pages.Config{
			Node: fmt.Sprint("server ", a.config.MyID), Gate: c.gate(), Contents: contents,
			ZooKeeper: func() zkquery.Source { return c },
		})
	}
	c.listener, err = console.Start(cfg)
	return err
}

// URL is where a browser on this machine finds the console, or empty.
func (c *Console) URL() string { return c.listener.PagesURL() }

// Close stops the console.
func (c *Console) Close(ctx context.Context) {
	close(c.stop)
	c.sampler.Wait()
	if c.listener != nil {
		_ = c.listener.Close(ctx) // Its connections are closed in any case.
	}
}

func (c *Console) sample() {
	for tick := time.Tick(obs.HistoryInterval); ; {
		select {
		case <-c.stop:
			return
		case <-tick:
			c.history.Record(c.admin.metrics.Received.Load(), c.admin.metrics.BatchSize.Values().Sum)
		}
	}
}

func (c *Console) ready() error {
	if role := c.admin.server.Role(); !role.Serving || role.Mode == ReadOnly {
		return errNoQuorum
	}
	return nil
}

var errNoQuorum = errors.New("this server is not part of a quorum")

// Znode implements zkquery.Source.
func (c *Console) Znode(_ context.Context, path string, ids []jute.ID) (*zkquery.Znode, error) {
	if len(ids) == 0 && c.security.Clients.Authenticates() {
		return nil, zkquery.ErrNoAuth
	}
	if !c.admin.server.Role().Serving { // Its tree may be outdated, or hold what was never committed.
		return nil, errNoQuorum
	}
	switch n, code := c.admin.server.View().Read(path, ids); code {
	case jute.OK:
		return &zkquery.Znode{Stat: n.Stat(), Data: n.Data(), ACL: n.ACL(), Children: n.Children()}, nil
	case jute.NoNode:
		return nil, zkquery.ErrNoNode
	}
	return nil, zkquery.ErrNoAuth
}

// Ensemble implements zkquery.Source.
func (c *Console) Ensemble(ctx context.Context) zkquery.Ensemble {
	a, role, rates := c.admin, c.admin.server.Role(), obs.Rates(c.history.Samples(), 2)
	e := zkquery.Ensemble{Err: c.ready(), Requests: rates[0], Transactions: rates[1]}
	self := zkquery.Server{ID: strconv.FormatInt(a.config.MyID, 10), Self: true, Addr: a.config.ClientAddr}
	var status strings.Builder
	a.AnswerWord("srvr", nil, &status)
	self.ParseSrvr(status.String())
	for _, member := range role.Members.Servers {
		s := self
		if member.ID != role.ID {
			s = zkquery.Server{
				ID: strconv.FormatInt(member.ID, 10), Role: role.roleOf(member),
				ClientAddr: clientAddrOf(member, role.Members, a.config.ClientAddr),
			}
		}
		s.Addr = cmp.Or(clientAddrOf(member, role.Members, a.config.ClientAddr), member.QuorumAddrs()[0])
		e.Servers = append(e.Servers, s)
	}
	if _, isMember := role.Members.Server(role.ID); !isMember {
		e.Servers = append(e.Servers, self)
	}
	zkquery.Survey(ctx, transport.OS(), e.Servers)
	return e
}

// roleOf returns what Zab tells this server about another: a leader knows all, a learner only its leader.
func (r *Role) roleOf(member zoocfg.Server) string {
	i := slices.IndexFunc(r.Learners, func(l Learner) bool { return l.ID == member.ID })
	switch {
	case r.inQuorum() && member.ID == r.Leader:
		return string(Leader)
	case r.Mode != Leader:
		return zkquery.RoleUnknown
	case i < 0:
		return zkquery.RoleDown
	case !r.Learners[i].Synced:
		return zkquery.RoleSyncing
	case r.Learners[i].Observer:
		return string(Observer)
	}
	return string(Follower)
}

// clientAddrOf returns a member's address for clients, or "". If its server line has none and it has its
// host to itself, it is taken to use the same clientPort as this server.
func clientAddrOf(member zoocfg.Server, all zoocfg.Members, ownClientAddr string) string {
	hostOf := func(s zoocfg.Server) string {
		host, _, _ := net.SplitHostPort(s.QuorumAddrs()[0])
		return host
	}
	if host, port, err := net.SplitHostPort(member.ClientAddr); err == nil {
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = hostOf(member)
		}
		return net.JoinHostPort(host, port)
	}
	sharesHost := func(s zoocfg.Server) bool { return s.ID != member.ID && hostOf(s) == hostOf(member) }
	_, port, err := net.SplitHostPort(ownClientAddr)
	if err != nil || slices.ContainsFunc(all.Servers, sharesHost) {
		return ""
	}
	return net.JoinHostPort(hostOf(member), port)
}
