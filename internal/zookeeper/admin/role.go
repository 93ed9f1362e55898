package admin

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
)

// Mode is a server's role, as srvr spells it.
type Mode string

// The modes. A server without a leader is Looking, or ReadOnly if it serves reads meanwhile.
const (
	Standalone Mode = "standalone"
	Leader     Mode = "leader"
	Follower   Mode = "follower"
	Observer   Mode = "observer"
	Looking    Mode = "looking"
	ReadOnly   Mode = "read-only"
)

// Role is a server's place in its ensemble at one moment.
type Role struct {
	Mode    Mode
	Serving bool      // clients are accepted
	Since   time.Time // when it began to serve in this mode

	// Ensembles only.
	Phase   string // election, discovery, synchronization or broadcast
	ID      int64
	Leader  int64
	Members zoocfg.Members // the committed configuration

	// Leaders only.
	Learners     []Learner
	PendingSyncs int
}

// Learner is a follower or an observer that is connected to this leader.
type Learner struct {
	ID       int64
	Observer bool
	Synced   bool // it has caught up and receives the broadcast

	Remote      string // host:port
	Established time.Time
	QueuedBytes int64
	LastZxid    jute.Zxid
}

// InQuorum reports whether the server has a leader, or is one.
func (r *Role) InQuorum() bool { return r.Mode == Leader || r.Mode == Follower || r.Mode == Observer }

// tracksSessions reports whether this server decides when sessions expire.
func (r *Role) tracksSessions() bool { return r.Mode == Leader || r.Mode == Standalone }

func (r *Role) isVoter(id int64) bool {
	s, ok := r.Members.Server(id)
	return ok && !s.Observer
}

// peerState is mntr's description of the role.
func (r *Role) peerState() string {
	return map[Mode]string{Leader: "leading", Follower: "following", Observer: "observing"}[r.Mode] +
		" - " + r.Phase
}

// roleGauges are the metrics that exist only in some roles.
func (a *Admin) roleGauges(r *Role) []metric {
	if r.Mode == Standalone {
		return nil
	}
	var voters, followers, nonVoting, observers int
	for _, s := range r.Members.Servers {
		if !s.Observer {
			voters++
		}
	}
	out := []metric{newGauge("quorum_size", voters)}
	if r.Mode == Observer {
		out = append(out, newGauge("observer_master_id", r.Leader))
	}
	if r.Mode != Leader {
		return out
	}
	for _, l := range r.Learners {
		switch {
		case !l.Synced:
		case l.Observer:
			observers++
		case r.isVoter(l.ID):
			followers++
		default:
			nonVoting++
		}
	}
	last, low, high := bufferSizes(&a.metrics.ProposalSize)
	return append(out,
		newGauge("learners", len(r.Learners)),
		newGauge("synced_followers", followers+nonVoting),
		newGauge("synced_non_voting_followers", nonVoting),
		newGauge("synced_observers", observers),
		newGauge("pending_syncs", r.PendingSyncs),
		newGauge("leader_uptime", time.Since(r.Since).Milliseconds()),
		newGauge("last_proposal_size", last),
		newGauge("min_proposal_size", low),
		newGauge("max_proposal_size", high),
	)
}

// writeMembership writes the lines that conf adds in an ensemble.
func (a *Admin) writeMembership(w io.Writer, r *Role) {
	self, ok := r.Members.Server(r.ID)
	if !ok { // A reconfiguration has removed this server.
		self = a.config.Self()
	}
	var election, quorum []string
	for _, addr := range self.Addrs {
		election = append(election, strconv.Itoa(addr.ElectionPort))
		quorum = append(quorum, strconv.Itoa(addr.QuorumPort))
	}
	peerType := 0
	if self.Observer {
		peerType = 1
	}
	fmt.Fprintf(w, "initLimit=%d\nsyncLimit=%d\n",
		a.config.Int(zksetting.InitLimit), a.config.Int(zksetting.SyncLimit))
	fmt.Fprintf(w, "electionAlg=3\nelectionPort=%s\nquorumPort=%s\npeerType=%d\nmembership: \n%s",
		strings.Join(election, "|"), strings.Join(quorum, "|"), peerType, r.Members.String())
}

func leaderCommand(q *request) {
	if !q.role.InQuorum() {
		q.fail(http.StatusOK, "server is not initialized")
		return
	}
	leader, _ := q.role.Members.Server(q.role.Leader)
	var hosts []string
	for _, addr := range leader.Addrs {
		hosts = append(hosts, addr.Host)
	}
	q.out = object{
		{"is_leader", q.role.Mode == Leader}, {"leader_id", q.role.Leader}, {"leader_ip", strings.Join(hosts, "|")},
	}
}

func observersCommand(q *request) {
	list := []any{}
	for _, l := range q.role.Learners {
		if l.Observer && l.Synced {
			list = append(list, object{
				{"remote_socket_address", "/" + l.Remote},
				{"sid", l.ID},
				{"established", unixMilli(l.Established)},
				{"queued_packets_size", l.QueuedBytes},
				{"last_zxid", int64(l.LastZxid)},
			})
		}
	}
	q.out = object{{"synced_observers", len(list)}, {"observers", list}}
}

// clientAddr returns the client address in a server's line. This server's own may come from clientPort.
func (q *request) clientAddr(s zoocfg.Server) string {
	if s.ClientAddr != "" || s.ID != q.role.ID {
		return s.ClientAddr
	}
	if strings.HasPrefix(q.config.ClientAddr, ":") {
		return "0.0.0.0" + q.config.ClientAddr
	}
	return q.config.ClientAddr
}

func votingViewCommand(q *request) {
	view := object{}
	for _, s := range q.role.Members.Servers {
		if !s.Observer {
			view.put(strconv.FormatInt(s.ID, 10), object{
				{"server_addresses", hostPorts(s, quorumPort)},
				{"election_addresses", hostPorts(s, electionPort)},
				{"client_address", q.clientAddr(s)},
				{"learner_type", "participant"},
			})
		}
	}
	q.out.put("current_config", view)
}

// zabStateCommand also describes a server that has no leader, of which Apache says nothing.
func zabStateCommand(q *request) {
	r := &q.role
	self, ok := r.Members.Server(r.ID)
	if !ok || r.Mode == Standalone {
		q.out = object{{"voting", false}, {"zabstate", ""}}
		return
	}
	var client any
	if addr := q.clientAddr(self); addr != "" {
		client = addr
	}
	zxid := q.server.View().Zxid()
	q.out = object{
		{"myid", r.ID},
		{"is_leader", r.Mode == Leader},
		{"quorum_address", describeAddresses(self, quorumPort)},
		{"election_address", describeAddresses(self, electionPort)},
		{"client_address", client},
		{"voting", !self.Observer},
		{"last_zxid", zxid.String()},
		{"zab_epoch", zxid.Epoch()},
		{"zab_counter", zxid.Counter()},
		{"zabstate", r.Phase},
	}
}

func quorumPort(a zoocfg.Address) int   { return a.QuorumPort }
func electionPort(a zoocfg.Address) int { return a.ElectionPort }

func hostPorts(s zoocfg.Server, port func(zoocfg.Address) int) (out []any) {
	for _, a := range s.Addrs {
		out = append(out, net.JoinHostPort(a.Host, strconv.Itoa(port(a))))
	}
	return out
}

// describeAddresses has the fields that Apache prints for the server's own addresses.
func describeAddresses(self zoocfg.Server, port func(zoocfg.Address) int) object {
	var hosts, ports, wildcards []any
	for _, a := range self.Addrs {
		hosts, ports = append(hosts, a.Host), append(ports, port(a))
		wildcards = append(wildcards, "0.0.0.0:"+strconv.Itoa(port(a)))
	}
	all := hostPorts(self, port)
	return object{
		{"empty", false},
		{"all_addresses", all},
		{"wildcard_addresses", wildcards},
		{"all_ports", ports},
		{"all_host_strings", hosts},
		{"reachable_address", all[0]},
		{"all_reachable_addresses", all},
		{"all_reachable_addresses_or_all", all},
		{"reachable_or_one", all[0]},
		{"one", all[0]},
	}
}
