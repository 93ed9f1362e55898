package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// SignOfLife is how recently a running node has fetched from the quorum's leader. After a broker has failed
// to answer, an observer waits this long before it describes the quorum, so that a node that has just died
// does not count as running.
const SignOfLife = 1200 * time.Millisecond

const startNode = "If it is stopped, start it with `kalda server server.properties`. Otherwise read its log, and run `kalda doctor server.properties` on its machine."

// NoQuorum returns the finding for a metadata quorum without a leader.
func NoQuorum(where, evidence string) *Finding {
	return subject{where: where}.finding(QuorumLost, Error,
		"the quorum has no leader, so no controller is active: "+evidence,
		"Start a majority of the controllers with their data: `kalda server server.properties`.")
}

// checkController finds out why no controller is active.
func (e *evaluation) checkController() {
	if e.Ensemble != nil {
		first := len(e.findings)
		e.controlFault = e.checkEnsemble(e.Ensemble, &e.gaps)
		for _, f := range e.findings[first:] {
			if f.Node != "" {
				f.Node = "zookeeper-" + f.Node // A broker may have the same id.
			}
		}
	}
	if e.NoController == "" {
		return
	}
	if e.ZooKeeperMode {
		f := subject{where: "the cluster"}.finding(ControllerMissing, Error, e.NoController,
			"Check ZooKeeper with `kalda doctor --zookeeper HOST:PORT`, and read the brokers' logs.")
		e.controlFault = e.addOrFold(f, e.controlFault)
		return
	}
	var silent []string
	for _, c := range e.Controllers {
		if c.Failure != "" {
			silent = append(silent, fmt.Sprint("controller ", c.ID))
		}
	}
	evidence := e.NoController
	if len(silent) > 0 {
		evidence = "there is no answer from " + Abbreviate(silent)
	}
	e.controlFault = e.add(NoQuorum("the metadata quorum", evidence))
}

func (e *evaluation) checkBrokers() {
	ids := e.BrokerIDs()
	mayLackMetadata := e.Origin != nil && e.Origin.NotReady != ""
	if len(ids) == 0 && !mayLackMetadata {
		f := subject{where: "the cluster"}.finding(BrokerDown, Error, "no broker is registered", startNode)
		e.addOrFold(f, e.controlFault)
	}
	for _, id := range ids {
		f := e.brokerFault(cmp.Or(e.Broker(id), &Broker{ID: id, Fenced: true}))
		switch {
		case f == nil:
		case f.Name == AddressUnreachable: // No fault of the machine explains that.
			e.nodeFaults[id] = e.add(f)
		case e.isSilentController(id):
			e.nodeFaults[id] = e.addOrFold(f, e.controlFault)
		default:
			e.nodeFaults[id] = e.addOrFold(f, e.nodeFaults[id])
		}
	}
}

func (e *evaluation) isSilentController(id meta.NodeID) bool {
	return slices.ContainsFunc(e.Controllers, func(c Controller) bool { return c.ID == id && c.Failure != "" })
}

// brokerFault returns why clients cannot use a broker, or nil.
func (e *evaluation) brokerFault(b *Broker) *Finding {
	node := brokerSubject(b.ID)
	wrongAddress := func(why string) *Finding {
		return node.finding(AddressUnreachable, Error, fmt.Sprintf("%s advertises %s, %s", node, b.Addr, why),
			"Correct its advertised.listeners and restart it, or correct DNS, the firewall or the port mapping. "+
				e.command("cluster list-endpoints", "")+" lists the addresses."+e.restartWarning(b.ID))
	}
	twin := slices.IndexFunc(e.Brokers, func(other *Broker) bool {
		return other.ID < b.ID && other.Addr == b.Addr && other.Contact == Answered
	})
	isFull := e.nodeFaults[b.ID] != nil && e.nodeFaults[b.ID].Name == ConnectionLimit
	switch {
	case b.Fenced:
		return node.finding(BrokerDown, Warning, fmt.Sprintf("%s is down, or is cut off from the controller", node),
			startNode+e.heartbeatAdvice())
	case e.originCannotCall(b): // checkLinks reports that.
		return nil
	case b.Contact == WrongAddress:
		return wrongAddress("which does not lead to it from here: " + b.Failure)
	case twin >= 0:
		return wrongAddress(fmt.Sprint("the same address as broker ", e.Brokers[twin].ID))
	case b.Contact == NoConnection && e.isRunning(b.ID) && !isFull:
		return wrongAddress("which this machine cannot connect to although the broker runs: " + b.Failure)
	case b.Contact == NoConnection:
		return node.finding(BrokerUnresponsive, Error,
			fmt.Sprintf("%s is registered, but does not answer at its advertised address %s: %s", node, b.Addr, b.Failure),
			"If it has stopped, start it with `kalda server server.properties`. Otherwise check its advertised.listeners and the firewall.")
	case b.Contact == Silent:
		return node.finding(BrokerUnresponsive, Warning,
			fmt.Sprintf("%s accepts connections at %s, but does not answer: %s", node, b.Addr, b.Failure),
			"See whether it is paused or overloaded with `ps -C kalda -o pid,stat,pcpu`, and check its connection limits and security settings.")
	}
	return nil
}

func (e *evaluation) isRunning(id meta.NodeID) bool {
	fetches := func(m QuorumMember) bool { return m.ID == id && (m.Leader || m.SinceFetch < SignOfLife) }
	return e.reports[id] != nil || slices.ContainsFunc(e.Quorum, fetches)
}

func (e *evaluation) checkVoters() {
	for _, m := range e.Quorum {
		if !m.Voter || !m.Behind() {
			continue
		}
		state := "does not keep up with"
		if m.Silent() {
			state = "does not fetch from"
		}
		voter := subject{fmt.Sprint(m.ID), fmt.Sprintf("voter %d, directory %s", m.ID, m.Directory)}
		f := voter.finding(ControllerDown, Warning,
			fmt.Sprintf("controller %d %s the quorum's leader", m.ID, state),
			"Start it with `kalda server server.properties`. If its disk was replaced, remove the voter and add it again.")
		e.nodeFaults[m.ID] = e.addOrFold(f, e.nodeFaults[m.ID])
	}
}

func (e *evaluation) checkReady(id meta.NodeID, r *Report) {
	if r.NotReady == "" {
		return
	}
	node := e.subject(id)
	reason, _, _ := strings.Cut(r.NotReady, ", such as ") // The viewer may not be allowed to see the example.
	f := node.finding(NodeNotReady, Warning,
		fmt.Sprintf("%s is not ready: %s", node, strings.ReplaceAll(reason, "\n", "; ")),
		"Wait if it has just started. Otherwise read its log, and run `kalda doctor server.properties` on its machine.")
	e.nodeFaults[id] = e.addOrFold(f, cmp.Or(e.nodeFaults[id], e.controlFault))
}
