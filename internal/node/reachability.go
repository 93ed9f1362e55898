package node

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/node/reachcheck"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/quorum"
)

// checkReachability runs once the node serves. Package core/reach explains the check.
func (n *Node) checkReachability() {
	if kraft, ok := n.source.(*kraftNode); ok && n.broker == nil {
		// A controller serves before it has the metadata that names its peers.
		caughtUp := func(s quorum.Status) bool { return s.InSync && s.Applied >= s.HighWatermark }
		if _, err := kraft.quorum.Await(n.running, caughtUp); err != nil {
			return
		}
	}
	n.reachable.Run(n.running)
}

// callers returns the nodes that must be able to call this one: brokers call a broker, and all nodes call a
// voter.
func (n *Node) callers() reachcheck.Peers {
	question := healthquery.CallBack{Node: meta.NodeID(n.cfg.NodeID), Broker: n.cfg.Broker}
	peers := reachcheck.Peers{}
	add := func(l healthquery.Listener, ifUnanswered reach.Outcome) {
		if l.Node != question.Node {
			peers[int64(l.Node)] = func(ctx context.Context) reach.Answer {
				return l.AskToCallBack(ctx, question, ifUnanswered)
			}
		}
	}
	if kraft, ok := n.source.(*kraftNode); ok && !kraft.quorum.Status().Observer {
		question.Voter, question.Epoch = true, kraft.quorum.Status().Epoch
		for _, v := range kraft.quorum.Voters() {
			if l, known := kraft.voterListener(meta.NodeID(v.ID)); known {
				add(l, reach.Absent)
			}
		}
	}
	for b := range n.source.newestImage().Brokers() {
		switch l, known := n.brokerListener(b); {
		case b.Fenced || !known:
		case question.Broker:
			add(l, reach.Silent)
		case question.Voter && peers[int64(b.ID)] == nil:
			add(l, reach.Absent) // A controller need not have a route to the brokers.
		}
	}
	return peers
}

// askBrokersToCallBack finds out which of the live brokers could follow this one now.
func (n *Node) askBrokersToCallBack(ctx context.Context) reach.Round {
	question := healthquery.CallBack{Node: meta.NodeID(n.cfg.NodeID), Broker: true}
	round := reach.Round{}
	causes := map[meta.NodeID]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for b := range n.source.newestImage().Brokers() {
		l, known := n.brokerListener(b)
		if !known || !b.Active() || b.ID == question.Node {
			continue
		}
		calls.Go(func() {
			answer := l.AskToCallBack(ctx, question, reach.Silent)
			mu.Lock()
			defer mu.Unlock()
			round[int64(b.ID)] = answer.Outcome
			if answer.Outcome == reach.Unreached {
				causes[b.ID] = answer.Cause
			}
		})
	}
	calls.Wait()
	if !round.IsUnreachable() { // No further round follows, so the causes would become outdated.
		causes = nil
	}
	n.failedCallBacks.Store(&causes)
	return round
}

func (n *Node) brokerListener(b *meta.Broker) (_ healthquery.Listener, known bool) {
	e, err := n.endpointToCall(b)
	l := healthquery.Listener{Network: n.toBrokers, ClusterID: n.id.cluster, Node: b.ID, Addr: endpointAddr(e)}
	return l, err == nil && n.toBrokers != nil
}

// voterListener prefers the voter set to the registrations, which are all that a broker without
// controller.quorum.voters knows of a static quorum.
func (n *kraftNode) voterListener(id meta.NodeID) (_ healthquery.Listener, known bool) {
	var endpoints []meta.Endpoint
	for _, v := range n.quorum.Voters() {
		for _, e := range v.Endpoints {
			if meta.NodeID(v.ID) == id {
				endpoints = append(endpoints, meta.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
			}
		}
	}
	for c := range n.newestImage().Controllers() {
		if c.ID == id {
			endpoints = append(endpoints, c.Endpoints...)
		}
	}
	l := healthquery.Listener{
		Network: n.controllerNetwork(), ClusterID: n.id.cluster, Node: id, Controller: true,
	}
	for _, e := range endpoints {
		if e.Name == n.cfg.ControllerListenerNames[0] {
			l.Addr = endpointAddr(e)
			return l, true
		}
	}
	return l, false
}

// answerCallBack calls the node that asks, as this node would if that one led.
func (n *Node) answerCallBack(c *healthquery.CallBack) healthquery.Answer {
	ctx, cancel := context.WithTimeout(n.running, healthquery.CallBackTimeout)
	defer cancel()
	asVoter := make(chan error, 1)
	go func() { asVoter <- n.callBackVoter(ctx, c) }()
	asBroker := n.callBackBroker(ctx, c)
	var result healthquery.CalledBack
	if err := cmp.Or(asBroker, <-asVoter); err != nil {
		result.Failure = err.Error()
	}
	return healthquery.Answer{CalledBack: &result}
}

func (n *Node) callBackBroker(ctx context.Context, c *healthquery.CallBack) error {
	if !c.Broker || n.broker == nil || n.unready.Load() != nil { // A broker that starts runs a check of its own.
		return nil
	}
	if b := n.source.newestImage().Broker(c.Node); b != nil {
		if l, known := n.brokerListener(b); known {
			return l.Call(ctx)
		}
	}
	return errors.New("its metadata has no inter-broker listener of this node")
}

func (n *Node) callBackVoter(ctx context.Context, c *healthquery.CallBack) error {
	kraft, ok := n.source.(*kraftNode)
	if !ok || !c.Voter {
		return nil
	}
	s := kraft.quorum.Status()
	follows := s.InSync && s.Leader == c.Node && s.Epoch == c.Epoch // perhaps through a bootstrap address
	if l, known := kraft.voterListener(c.Node); known && !follows {
		return l.Call(ctx)
	}
	return nil
}

// postponesFetching keeps a replica out of the ISR, and so out of elections, while other brokers may be
// unable to follow this one. A partition that needs the replica for min.insync.replicas, or as its second
// copy, gets it at once.
func (n *Node) postponesFetching(p *partition.Partition) bool {
	if !n.reachable.AvoidsLeading() {
		return false
	}
	role := p.Role()
	needed := len(role.ISR) < max(2, p.Config().MinISR)
	return !needed && !role.InISR(meta.NodeID(n.cfg.NodeID))
}
