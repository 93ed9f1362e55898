package health

import (
	"cmp"
	"fmt"
	"slices"
)

// Ensemble is what one observer has found out about ZooKeeper's servers. It travels as a Report does.
type Ensemble struct {
	Servers []Server
	// Partial says that the ensemble may have more servers than these.
	Partial bool `json:",omitempty"`
	// MayBeStopped says that it is no outage if no server runs, as in a check before the first start.
	MayBeStopped bool `json:"-"`
	// FromSeeds says that a user has chosen the addresses, and need not have given them all.
	FromSeeds bool `json:"-"`
}

// Server is a ZooKeeper server.
type Server struct {
	ID      string // empty if unknown
	Addr    string // for clients; empty if unknown
	TLSAddr string `json:",omitempty"` // the same with TLS, in a list of members
	Role    Role
	Failure string  `json:",omitempty"` // why it is RoleDown
	Report  *Report `json:",omitempty"`
	Gaps    []Gap   `json:",omitempty"`
}

// Role is a server's mode as srvr prints it, or the reason why it has none.
type Role string

// The roles.
const (
	RoleLeader     Role = "leader"
	RoleFollower   Role = "follower"
	RoleObserver   Role = "observer"
	RoleStandalone Role = "standalone"
	RoleReadOnly   Role = "read-only"
	RoleLooking    Role = "looking"
	RoleSyncing    Role = "synchronizing"
	RoleDown       Role = "unreachable"
	RoleUnknown    Role = "unknown"
)

// Serves reports whether a server in this role accepts writes.
func (r Role) Serves() bool {
	return r == RoleLeader || r == RoleFollower || r == RoleObserver || r == RoleStandalone
}

// Findings returns what is wrong with the ensemble, the most severe first.
func (e *Ensemble) Findings() []Finding {
	var list findingList
	var gaps gapList
	list.checkEnsemble(e, &gaps)
	gaps.reportTo(&list)
	return list.sorted()
}

// isOutOfSight reports whether all given servers are down, but are too few to be a whole ensemble.
func (e *Ensemble) isOutOfSight() bool {
	const smallestEnsemble = 3
	answers := func(s Server) bool { return s.Role != RoleDown }
	return e.FromSeeds && len(e.Servers) < smallestEnsemble && !slices.ContainsFunc(e.Servers, answers)
}

// lacksQuorum reports whether no server is known to serve, and that is more than a lack of knowledge.
func (e *Ensemble) lacksQuorum() bool {
	has := func(roles ...Role) bool {
		return slices.ContainsFunc(e.Servers, func(s Server) bool { return slices.Contains(roles, s.Role) })
	}
	if slices.ContainsFunc(e.Servers, func(s Server) bool { return s.Role.Serves() }) {
		return false
	}
	return has(RoleLooking, RoleReadOnly) || !has(RoleUnknown) && !e.MayBeStopped && !e.isOutOfSight()
}

// checkEnsemble applies ZooKeeper's rules, and returns the finding for a lost quorum or nil.
func (l *findingList) checkEnsemble(e *Ensemble, gaps *gapList) (noQuorum *Finding) {
	if e.lacksQuorum() {
		noQuorum = l.add(subject{where: "the ensemble"}.finding(ZooKeeperQuorumLost, Error,
			"no ZooKeeper server that can be reached is part of a quorum, so none accepts writes",
			"Start a majority of the voters with `kalda zookeeper zoo.cfg`, and make sure that they reach each other's quorum and election ports."))
	}
	if e.Partial && noQuorum == nil {
		gaps.add("the ensemble",
			Gap{Unavailable, "whether the ensemble has more servers", "none of these lists the members"})
	}
	l.checkEnsembleSize(e)
	l.checkEnsembleDrift(e)
	for _, s := range e.Servers {
		server := subject{s.ID, "ZooKeeper server " + cmp.Or(s.ID, s.Addr)}
		fault := noQuorum
		if s.Report != nil {
			fault = cmp.Or(l.checkMachine(server, s.Report), fault)
			if s.Report.DigestMismatches > 0 {
				l.add(server.finding(ZooKeeperDigestMismatch, Error, fmt.Sprintf("the tree of %s differs from the leader's", server),
					"Stop that server, so that clients use the others, and check its data with `kalda doctor zoo.cfg`."))
			}
		}
		switch {
		case s.Role.Serves():
			gaps.add(server.where, s.Gaps...)
		case s.Role == RoleUnknown:
			gaps.add(server.where, Gap{Unavailable, "a server's role", "it has no known client port that answers srvr"})
		case e.isOutOfSight():
			f := server.finding(ZooKeeperServerDown, Error, fmt.Sprintf("%s is unreachable: %s", server, s.Failure),
				"Start it with `kalda zookeeper zoo.cfg`. If it runs, check its connection limit, maxClientCnxns. Give the doctor all servers' addresses.")
			f.Effect = "Whether other servers have a quorum is unknown."
			l.add(f)
		case s.Role == RoleDown:
			l.addOrFold(server.finding(ZooKeeperServerDown, Warning,
				fmt.Sprintf("%s is unreachable: %s", server, cmp.Or(s.Failure, "it is not connected to the leader")),
				"Start it with `kalda zookeeper zoo.cfg`. If it runs, check its address, myid, sslQuorum setting and any firewall."), fault)
		case noQuorum == nil:
			l.addOrFold(server.finding(ZooKeeperServerDown, Warning, fmt.Sprintf("%s is running but has not joined the leader", server),
				"If it did not start just now, read its log, and run `kalda doctor zoo.cfg` on its machine."), fault)
		}
	}
	return noQuorum
}
