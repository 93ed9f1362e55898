package explorer

import (
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// progressModel decides what a cluster must be able to do while faults last. It is pure. It knows where the
// replicas and leaders were when the cluster last settled, and the faults since then. It never sees what a
// node has reported in between, so a node cannot excuse itself. Nodes are named by their hosts.
//
// It does not know how long a fault has lasted, or who wins an election, and therefore assumes the worst
// outcome that Apache Kafka's rules allow. README.md lists what that excuses.
type progressModel struct {
	voters, brokers []string // in ZooKeeper mode, the voters are the ZooKeeper servers
	zooKeeper, elr  bool
	minISR          int

	controller string               // when the cluster settled; it matters only in ZooKeeper mode
	topics     map[string]placement // when the cluster settled, without those that were moved since
	crashed    map[string]bool      // the nodes that have stopped uncleanly or lost data since
	lostData   map[string]bool      // those of them that have lost power or files
	states     []faults             // every combination of faults since, the current one last
}

// placement is where a topic's partition is.
type placement struct {
	replicas []string
	leader   string
}

// link is one direction between two hosts.
type link struct{ from, to string }

// faults are those in force at one time.
type faults struct {
	down map[string]bool
	// A heal ends noSpace, a restart ends diskFailed, and either ends unwritable.
	noSpace, diskFailed, unwritable map[string]bool
	blocked                         map[link]bool // bytes are held back
	refused                         map[link]bool // dials are rejected
}

// settled starts again from a healthy cluster.
func (m *progressModel) settled(controller string, topics map[string]placement) {
	m.controller, m.topics, m.crashed, m.lostData = controller, topics, map[string]bool{}, map[string]bool{}
	m.states = []faults{{
		down: map[string]bool{}, noSpace: map[string]bool{}, diskFailed: map[string]bool{},
		unwritable: map[string]bool{}, blocked: map[link]bool{}, refused: map[link]bool{},
	}}
}

func (m *progressModel) now() faults { return m.states[len(m.states)-1] }

// change begins or ends faults.
func (m *progressModel) change(edit func(faults)) {
	f := m.now().clone()
	edit(f)
	m.states = append(m.states, f)
}

// interrupt records faults that have already ended.
func (m *progressModel) interrupt(edit func(faults)) {
	before := m.now()
	m.change(edit)
	m.states = append(m.states, before)
}

// works counts a full or failed disk as a dead node, because Apache's process ends on it.
func (f faults) works(host string) bool {
	return !f.down[host] && !f.noSpace[host] && !f.diskFailed[host] && !f.unwritable[host]
}

func (f faults) clone() faults {
	return faults{
		maps.Clone(f.down), maps.Clone(f.noSpace), maps.Clone(f.diskFailed), maps.Clone(f.unwritable),
		maps.Clone(f.blocked), maps.Clone(f.refused),
	}
}

func (f faults) withGoodDisk(host string) faults {
	f = f.clone()
	f.noSpace[host], f.diskFailed[host], f.unwritable[host] = false, false, false
	return f
}

// calls reports whether the network lets one host connect to another and get replies.
func (f faults) calls(from, to string) bool {
	return from == to || !f.blocked[link{from, to}] && !f.blocked[link{to, from}] && !f.refused[link{from, to}]
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !keep(x) })
}

func every[T any](list []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(list, func(x T) bool { return !holds(x) })
}

// quorumLeaders returns the voters that can lead: a majority can fetch from each. Unlike Apache's, Kalda's
// controller may stay the leader on a full disk, by using its reserve. A disk that is set to fail may never
// do so: the write may not come, or a heal may come first.
func (m *progressModel) quorumLeaders(f faults) []string {
	if !m.zooKeeper {
		f.noSpace, f.diskFailed = nil, nil
	}
	return filter(m.voters, func(leader string) bool {
		followers := filter(m.voters, func(v string) bool { return f.works(v) && f.calls(v, leader) })
		return f.works(leader) && len(followers) > len(m.voters)/2
	})
}

// keepsSession reports whether a broker is sure to stay unfenced, whichever voter leads.
func (m *progressModel) keepsSession(f faults, broker string) bool {
	leaders := m.quorumLeaders(f)
	if m.zooKeeper && len(leaders) == 0 {
		return false // Its client may give the session up. KRaft's sessions restart with the next controller.
	}
	return f.works(broker) && every(leaders, func(leader string) bool { return f.calls(broker, leader) })
}

func (m *progressModel) alwaysKeptSession(broker string) bool {
	return every(m.states, func(f faults) bool { return m.keepsSession(f, broker) })
}

// losesSession reports whether a broker is sure to be fenced. A bad disk ends a broker only when it writes,
// which one that the others cannot reach may never do.
func (m *progressModel) losesSession(f faults, broker string) bool {
	reachable := f.calls(clustertest.ClientHost, broker) &&
		every(m.brokers, func(other string) bool { return f.calls(other, broker) })
	return f.down[broker] || !f.works(broker) && reachable ||
		every(m.quorumLeaders(f), func(leader string) bool {
			return leader != broker && (f.blocked[link{broker, leader}] || f.refused[link{broker, leader}])
		})
}

// registered returns the brokers that may be unfenced.
func (m *progressModel) registered() []string {
	return filter(m.brokers, func(b string) bool { return !m.losesSession(m.now(), b) })
}

// zooKeeperControllers returns the brokers that may be the controller in ZooKeeper mode.
func (m *progressModel) zooKeeperControllers() []string {
	switch {
	case !m.zooKeeper:
		return nil
	case m.controller != "" && m.alwaysKeptSession(m.controller):
		return []string{m.controller}
	}
	return m.registered()
}

// controllersOnBadDisks returns the brokers that may be the controller in ZooKeeper mode although they do not
// count as working. Unlike Apache's, Kalda's keep their sessions on a full or failed disk.
func (m *progressModel) controllersOnBadDisks() []string {
	if !m.zooKeeper || m.controller != "" && m.alwaysKeptSession(m.controller) {
		return nil
	}
	f := m.now()
	return filter(m.brokers, func(b string) bool { return !f.works(b) && m.keepsSession(f.withGoodDisk(b), b) })
}

// usable reports whether a broker works, and is in touch with the clients and with every possible controller.
func (m *progressModel) usable(broker string) bool {
	f := m.now()
	return m.keepsSession(f, broker) && f.calls(clustertest.ClientHost, broker) &&
		m.connected([]string{broker}, slices.Concat(m.zooKeeperControllers(), m.controllersOnBadDisks()))
}

func (m *progressModel) usableBrokers() []string { return filter(m.brokers, m.usable) }

// connected reports whether each host of one list and each of the other can call each other.
func (m *progressModel) connected(these, those []string) bool {
	return every(these, func(a string) bool {
		return every(those, func(b string) bool { return m.now().calls(a, b) && m.now().calls(b, a) })
	})
}

// hasController reports whether clients can reach a controller that has a majority. An election needs
// calls in both directions: for the votes, and for the fetches.
func (m *progressModel) hasController() bool {
	working := filter(m.voters, m.now().works)
	electable := slices.ContainsFunc(working, func(candidate string) bool {
		voters := filter(working, func(v string) bool { return m.connected([]string{candidate}, []string{v}) })
		return len(voters) > len(m.voters)/2
	})
	return electable && len(m.usableBrokers()) > 0 && every(m.zooKeeperControllers(), m.usable)
}

// contenders returns the replicas that may have led during the given states. A leader stays while it has its
// session, unless the periodic election prefers the first replica.
func (m *progressModel) contenders(p placement, states []faults) []string {
	if len(p.replicas) > 0 && every(states, func(f faults) bool {
		return m.keepsSession(f, p.leader) && m.keepsSession(f, p.replicas[0])
	}) {
		return []string{p.leader, p.replicas[0]}
	}
	return p.replicas
}

// leaders returns the replicas that may lead a topic once the current faults have had their effect.
func (m *progressModel) leaders(topic string) []string {
	contenders := m.contenders(m.topics[topic], m.states)
	return filter(contenders, func(r string) bool { return !m.losesSession(m.now(), r) })
}

// follows reports whether a broker is usable and can fetch a topic from every possible leader.
func (m *progressModel) follows(broker, topic string) bool {
	return m.usable(broker) && every(m.leaders(topic), func(l string) bool { return m.now().calls(broker, l) })
}

// stayedInSync reports whether no leader can have removed a replica from the ISR. A leader that lost sight of
// it cannot have done so if it has been without a controller ever since.
func (m *progressModel) stayedInSync(replica string, p placement) bool {
	for i, f := range m.states {
		for _, other := range m.contenders(p, m.states[:i+1]) {
			gone := every(m.states[i:], func(later faults) bool { return m.losesSession(later, other) })
			if !f.calls(replica, other) && !gone {
				return false
			}
		}
	}
	return m.alwaysKeptSession(replica)
}

// hasCandidate reports whether a usable replica is sure to be eligible in a clean election. The ISR and the
// ELR together keep min.insync.replicas members, except for those that crash.
func (m *progressModel) hasCandidate(p placement) bool {
	usable := filter(p.replicas, m.usable)
	intact := filter(usable, func(r string) bool { return !m.crashed[r] })
	eligible := m.elr && len(intact) > 0 && len(p.replicas)-len(intact) < m.minISR
	return len(usable) == len(p.replicas) && m.canCatchUp(p) || eligible ||
		slices.ContainsFunc(usable, func(r string) bool { return m.stayedInSync(r, p) })
}

// canCatchUp reports whether each replica that has lost data is in touch with all others. If elected, it
// waits for them without a time limit, where Apache's would lead with what it has.
func (m *progressModel) canCatchUp(p placement) bool {
	return m.connected(filter(p.replicas, func(r string) bool { return m.lostData[r] }), p.replicas)
}

// readable reports whether a topic is sure to have a leader that clients reach.
func (m *progressModel) readable(topic string) bool {
	p, known := m.topics[topic]
	return known && m.hasController() && m.hasCandidate(p) && every(m.leaders(topic), m.usable)
}

// writable reports whether each topic also has min.insync.replicas, and all their leaders reach each other.
func (m *progressModel) writable(topics ...string) bool {
	return every(topics, func(topic string) bool {
		inSync := filter(m.topics[topic].replicas, func(r string) bool { return m.follows(r, topic) })
		return m.readable(topic) && len(inSync) >= m.minISR && every(topics, func(other string) bool {
			return other == topic || m.connected(m.leaders(topic), m.leaders(other))
		})
	})
}

// trimmable reports whether DeleteRecords can complete. It waits for every replica that is not fenced. One on
// a bad disk may keep its session, and must then reach the leader to learn the new log start.
func (m *progressModel) trimmable(topic string) bool {
	f := m.now()
	return m.writable(topic) && every(m.topics[topic].replicas, func(r string) bool {
		return m.follows(r, topic) || m.losesSession(f.withGoodDisk(r), r) ||
			m.losesSession(f, r) && every(m.leaders(topic), func(l string) bool { return f.calls(r, l) })
	})
}

// widestTopic returns the highest replication factor that a new topic can have. KRaft counts fenced brokers.
func (m *progressModel) widestTopic() int {
	if m.zooKeeper {
		return len(m.usableBrokers())
	}
	return len(m.brokers)
}

// newTopicWritable reports whether a topic with that many replicas gets a usable leader in any placement. A
// broker that has crashed may still be starting when the topic is created. It then cannot tell a new replica
// from a lost one, and waits for the others before it leads.
func (m *progressModel) newTopicWritable(replicas int) bool {
	usable := m.usableBrokers()
	mayWait := slices.ContainsFunc(usable, func(b string) bool {
		return m.crashed[b] && (len(usable) < len(m.brokers) || !m.connected([]string{b}, m.brokers))
	})
	return every(m.registered(), m.usable) && replicas > len(m.brokers)-len(usable) && !mayWait
}

// followers returns the brokers that can be in sync for a topic: its replicas, and the others.
func (m *progressModel) followers(topic string) (replicas, spares []string) {
	for _, b := range m.brokers {
		switch {
		case !m.readable(topic) || !m.follows(b, topic):
		case slices.Contains(m.topics[topic].replicas, b):
			replicas = append(replicas, b)
		default:
			spares = append(spares, b)
		}
	}
	return replicas, spares
}

// mayElectCrashedReplica reports whether a topic's leader may have crashed as the last member of the ISR. It
// then waits until every other replica has fetched from it. A reassignment that removes them either waits
// too, or deletes records that only they have.
func (m *progressModel) mayElectCrashedReplica(topic string) bool {
	p := m.topics[topic]
	return slices.ContainsFunc(m.leaders(topic), func(l string) bool { return m.crashed[l] }) &&
		!slices.ContainsFunc(p.replicas, func(r string) bool { return m.stayedInSync(r, p) })
}

// evacuation returns a topic's replicas without those that cannot follow, and with spare brokers in their
// place as far as there are any. It returns nil if there is no such move that must complete.
func (m *progressModel) evacuation(topic string) []string {
	replicas, spares := m.followers(topic)
	missing := len(m.topics[topic].replicas) - len(replicas)
	if len(replicas) == 0 || missing == 0 || m.mayElectCrashedReplica(topic) {
		return nil
	}
	return append(replicas, spares[:min(missing, len(spares))]...)
}

// replacement returns a topic's replicas with a spare broker in place of a healthy one, or nil. In ZooKeeper
// mode such a move also waits for the replicas that stay.
func (m *progressModel) replacement(topic string) []string {
	replicas, spares := m.followers(topic)
	target := slices.Clone(m.topics[topic].replicas)
	if len(replicas) == 0 || len(spares) == 0 || m.zooKeeper && len(replicas) < len(target) {
		return nil
	}
	target[slices.Index(target, replicas[0])] = spares[0]
	return target
}

// reordering returns a topic's replicas with one in front that must be able to take the leadership, or nil.
func (m *progressModel) reordering(topic string) []string {
	p := m.topics[topic]
	replicas, _ := m.followers(topic)
	replicas = filter(replicas, func(r string) bool { return r != p.leader })
	if len(replicas) == 0 {
		return nil
	}
	successor := replicas[len(replicas)-1]
	return append([]string{successor}, filter(p.replicas, func(r string) bool { return r != successor })...)
}
