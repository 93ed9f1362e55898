package healthquery

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/transport"
)

const (
	maxServers   = 255
	maxWordBytes = 256 << 10
	// unknownWordPause is how long a server that does not know hlth is spared it. Apache's logs a warning each
	// time.
	unknownWordPause = 10 * time.Minute
)

// ServerView is a ZooKeeper server's answer to the word hlth, as JSON.
type ServerView struct {
	Self   health.Server
	Others []health.Server // with their roles as far as this server knows them
}

// EnsembleCollector observes ZooKeeper's servers through their client ports. It is safe for concurrent use.
type EnsembleCollector struct {
	Network transport.Network
	Timeout time.Duration // for one server
	UsesTLS bool          // Network has TLS, so members are asked at their secure ports.

	mu        sync.Mutex
	lacksWord map[string]time.Time // by address, when a server last showed that it does not know hlth
}

// Collect asks the servers at some addresses, and then the other members that those name.
func (k *EnsembleCollector) Collect(ctx context.Context, addrs []string) *health.Ensemble {
	servers := make([]health.Server, len(addrs))
	for i, addr := range addrs {
		servers[i].Addr = addr
	}
	return k.Complete(ctx, k.askAll(ctx, servers)...)
}

// Complete asks the members that some servers name, unless they are among those servers.
func (k *EnsembleCollector) Complete(ctx context.Context, views ...ServerView) *health.Ensemble {
	membersKnown := slices.ContainsFunc(views, func(v ServerView) bool { return v.listsMembers() })
	e := &health.Ensemble{Partial: !membersKnown}
	var others []health.Server
	for _, view := range views {
		for _, member := range view.Others {
			if k.UsesTLS {
				member.Addr = member.TLSAddr
			}
			isMember := func(s health.Server) bool { return s.ID == member.ID || s.ID == "" && s.Addr == member.Addr }
			if i := slices.IndexFunc(views, func(v ServerView) bool { return isMember(v.Self) }); i >= 0 {
				views[i].Self.ID = member.ID
			} else if !slices.ContainsFunc(others, isMember) && len(others) < maxServers {
				others = append(others, member)
			}
		}
	}
	given := len(views)
	views = append(views, k.askAll(ctx, others)...)
	portsAreClosed := missesRunningServer(views)
	for i, view := range views {
		if portsAreClosed && i >= given && view.Self.Role == health.RoleDown {
			view.Self.Role = health.RoleUnknown
		}
		e.Servers = append(e.Servers, withRoleFromPeers(view.Self, views))
	}
	e.Servers = withoutAliases(e.Servers)
	slices.SortStableFunc(e.Servers, func(a, b health.Server) int { return cmp.Compare(a.ID, b.ID) })
	return e
}

// missesRunningServer reports whether a leader has answered without any learner, or a learner without its
// leader. Then NAT or a firewall hides client ports from this observer, and a member's silence says nothing.
func missesRunningServer(views []ServerView) bool {
	answered := func(roles ...health.Role) bool {
		return slices.ContainsFunc(views, func(v ServerView) bool { return slices.Contains(roles, v.Self.Role) })
	}
	return answered(health.RoleLeader) != answered(health.RoleFollower, health.RoleObserver)
}

// withoutAliases drops the dead addresses that match no member, if as many members are down. Clients often
// know a server by another name than its peers do, and a dead one cannot tell its id.
func withoutAliases(servers []health.Server) []health.Server {
	isAlias := func(s health.Server) bool { return s.Role == health.RoleDown && s.ID == "" }
	var aliases, membersDown int
	for _, s := range servers {
		if isAlias(s) {
			aliases++
		} else if s.Role == health.RoleDown {
			membersDown++
		}
	}
	if aliases > membersDown {
		return servers
	}
	return slices.DeleteFunc(servers, isAlias)
}

func (v *ServerView) listsMembers() bool {
	return v.Self.Report != nil || len(v.Others) > 0 || v.Self.Role == health.RoleStandalone
}

// withRoleFromPeers gives a server that did not tell its role the one that its peers know. Its client port
// may need TLS, or be closed to this observer.
func withRoleFromPeers(s health.Server, views []ServerView) health.Server {
	if s.Role != health.RoleUnknown && s.Role != health.RoleDown {
		return s
	}
	for _, view := range views {
		for _, known := range view.Others {
			if known.ID != s.ID || known.Role == health.RoleUnknown {
				continue
			}
			s.Role = known.Role
			s.Gaps = []health.Gap{noServerReport(cmp.Or(s.Failure, "it has no known client port that answers"))}
		}
	}
	return s
}

func noServerReport(why string) health.Gap {
	return health.Gap{Kind: health.Unavailable, What: "a server's disks, certificates and digest", Why: why}
}

func (k *EnsembleCollector) askAll(ctx context.Context, servers []health.Server) []ServerView {
	views := make([]ServerView, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() {
			views[i] = k.Ask(ctx, s.Addr)
			// A member's address may be a guess or a loopback address, and so lead to another server.
			if answered := views[i].Self.ID; s.ID != "" && answered != "" && answered != s.ID {
				views[i] = ServerView{Self: health.Server{Role: health.RoleUnknown}}
			}
			views[i].Self.ID = cmp.Or(s.ID, views[i].Self.ID)
		})
	}
	calls.Wait()
	return views
}

// Ask returns what the server at a client address says about itself and its peers.
func (k *EnsembleCollector) Ask(ctx context.Context, addr string) ServerView {
	view := ServerView{Self: health.Server{Addr: addr, Role: health.RoleUnknown}}
	if addr == "" {
		return view
	}
	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	status, err := zkquery.Word(ctx, k.Network, addr, "srvr", maxWordBytes)
	if err != nil {
		view.Self.Role, view.Self.Failure = health.RoleDown, reason(err)
		return view
	}
	view.Self.Role = zkquery.RoleIn(status)
	if view.Self.Role == health.RoleUnknown {
		return view
	}
	var reported ServerView
	answer, err := k.askForReport(ctx, addr)
	switch {
	case err != nil:
		view.Self.Gaps = append(view.Self.Gaps, gap("a server's disks, certificates and digest", err))
	case json.Unmarshal([]byte(answer), &reported) == nil && reported.Self.Report != nil:
		reported.Self.Addr = addr
		return reported
	default:
		view.Self.Gaps = append(view.Self.Gaps, noServerReport("that needs Kalda 0.4 or later, and hlth in 4lw.commands.whitelist"))
	}
	conf, _ := zkquery.Word(ctx, k.Network, addr, "conf", maxWordBytes) // Without it, the result is Partial.
	view.parseConf(conf)
	return view
}

// askForReport sends hlth. The answer is empty if the server does not know that word.
func (k *EnsembleCollector) askForReport(ctx context.Context, addr string) (string, error) {
	k.mu.Lock()
	maps.DeleteFunc(k.lacksWord, func(_ string, at time.Time) bool { return time.Since(at) > unknownWordPause })
	_, lacksWord := k.lacksWord[addr]
	k.mu.Unlock()
	if lacksWord {
		return "", nil
	}
	answer, err := zkquery.Word(ctx, k.Network, addr, "hlth", maxWordBytes)
	if err == nil && answer == "" {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.lacksWord == nil {
			k.lacksWord = map[string]time.Time{}
		}
		k.lacksWord[addr] = time.Now()
	}
	return answer, err
}

// parseConf takes the server's id and the other members from an answer to conf.
func (v *ServerView) parseConf(answer string) {
	settings, membership, _ := strings.Cut(answer, "membership: \n")
	members, err := zoocfg.ParseMembers(membership)
	if err != nil {
		return
	}
	for line := range strings.Lines(settings) {
		if id, ok := strings.CutPrefix(line, "serverId="); ok {
			v.Self.ID = strings.TrimSpace(id)
		}
	}
	for _, member := range members.Servers {
		if id := fmt.Sprint(member.ID); id != v.Self.ID {
			v.Others = append(v.Others, health.Server{
				ID: id, Role: health.RoleUnknown,
				Addr:    zkquery.ClientAddrOf(member, members, v.Self.Addr),
				TLSAddr: zkquery.TLSAddrOf(member, members, v.Self.Addr),
			})
		}
	}
}
