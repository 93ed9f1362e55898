package zookeeper

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/zookeeper/admin"
)

// What the steps see of the ensemble, and how they name its servers.

type roles map[*server]admin.Role

func (r *run) roles() roles {
	all := roles{}
	for _, s := range r.servers {
		all[s] = s.role()
	}
	return all
}

// newestLeader returns the leader that began to serve last, and when. Any other one is deposed.
func (r *run) newestLeader(all roles) (leader *server, since time.Time) {
	for _, s := range r.servers {
		if role := all[s]; leads(role) && role.Since.After(since) {
			leader, since = s, role.Since
		}
	}
	return leader, since
}

func (r *run) leader() *server {
	leader, _ := r.newestLeader(r.roles())
	return leader
}

// servesUnder reports whether a server serves in the leader's present epoch, as far as it knows.
func (all roles) servesUnder(s, leader *server) bool {
	own, leaders := all[s], all[leader]
	return leader != nil && own.Serving && own.Leader == leaders.Leader && !own.Since.Before(leaders.Since)
}

func (r *run) healthy() bool {
	all := r.roles()
	leader, _ := r.newestLeader(all)
	for _, s := range r.servers {
		synced := func(l admin.Learner) bool { return l.ID == all[s].ID && l.Synced }
		if !all.servesUnder(s, leader) || s != leader && !slices.ContainsFunc(all[leader].Learners, synced) {
			return false
		}
	}
	return true
}

func (r *run) describeRoles() string {
	var parts []string
	for _, s := range r.servers {
		role := s.role()
		parts = append(parts, fmt.Sprintf("%s is %v in phase %q", s.host, role.Mode, role.Phase))
	}
	return strings.Join(parts, ", ")
}

// selectServers resolves selectors: all, down, leader, deposed, followers, follower1, follower2, observers, a
// host's name, or server:CLIENT for the one that a client last used.
func (r *run) selectServers(selectors []string) (selected []*server) {
	all, followers := r.roles(), 0
	leader, _ := r.newestLeader(all)
	for _, s := range r.servers {
		names := []string{"all", s.host}
		switch {
		case !s.running():
			names = append(names, "down")
		case s == leader:
			names = append(names, "leader")
		case leads(all[s]):
			names = append(names, "deposed")
		case s.observer:
			names = append(names, "observers")
		default:
			followers++
			names = append(names, "followers", fmt.Sprint("follower", followers))
		}
		r.locked(func() {
			for _, c := range r.clients {
				if c.lastServer == s {
					names = append(names, "server:"+c.name)
				}
			}
		})
		if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(selectors, name) }) {
			selected = append(selected, s)
		}
	}
	return selected
}

// selectHosts also knows the names of clients, each of which is a host, and "clients" for all of them.
func (r *run) selectHosts(selectors []string) (hosts []string) {
	for _, s := range r.selectServers(selectors) {
		hosts = append(hosts, s.host)
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(r.clients)), maps.Keys(r.recipeClients))
	for _, name := range slices.Sorted(slices.Values(names)) {
		if slices.Contains(selectors, "clients") || slices.Contains(selectors, name) {
			hosts = append(hosts, name)
		}
	}
	return hosts
}
