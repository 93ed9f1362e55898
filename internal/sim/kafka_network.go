package sim

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

const (
	controllerAddress meta.NodeID = 100
	clientAddress     meta.NodeID = 101
)

// kafkaProcess is one incarnation of a broker, of the controller or of a client. Its timers, and the messages
// on their way to it, end with it.
type kafkaProcess struct {
	k           *Kafka
	id          meta.NodeID
	alive       bool
	pausedUntil time.Time
}

func (k *Kafka) newProcess(id meta.NodeID) *kafkaProcess {
	return &kafkaProcess{k: k, id: id, alive: true}
}

// after runs fn in the process, once d and any pause have passed.
func (p *kafkaProcess) after(d time.Duration, fn func()) {
	p.k.after(d, func() {
		if p.pausedUntil.After(p.k.now) {
			p.after(p.pausedUntil.Sub(p.k.now), fn)
		} else if p.alive {
			fn()
		}
	})
}

// every runs fn periodically.
func (p *kafkaProcess) every(period time.Duration, fn func()) {
	p.after(period, func() {
		fn()
		p.every(period, fn)
	})
}

// backOff runs fn after the pause between two attempts.
func (p *kafkaProcess) backOff(fn func()) { p.after(p.k.between(0, 150*time.Millisecond), fn) }

// send runs deliver in another process. Messages overtake each other. Under faults some are lost, and some
// arrive long after their sender has given up and tried again.
func (p *kafkaProcess) send(to *kafkaProcess, deliver func()) {
	k, longest := p.k, 20*time.Millisecond
	if k.blocked[[2]meta.NodeID{p.id, to.id}] || k.faulty && k.chance(0.5) {
		return
	}
	if k.faulty && k.chance(1) {
		longest = 3 * time.Second
	}
	to.after(k.between(0, longest), deliver)
}

// replyFunc takes the outcome of a request.
type replyFunc func(kerr.Code)

// call runs serve in another process, and then done, once: with the reply's code or with RequestTimedOut.
// Other results travel in variables that the two functions share.
func (p *kafkaProcess) call(to *kafkaProcess, serve func(replyFunc), done replyFunc) {
	const timeout = 600 * time.Millisecond
	finished := false
	finish := func(code kerr.Code) {
		if !finished {
			finished = true
			done(code)
		}
	}
	p.after(timeout, func() { finish(kerr.RequestTimedOut) })
	p.send(to, func() {
		serve(func(code kerr.Code) { to.send(p, func() { finish(code) }) })
	})
}

// callLeader is call for the leader of a partition. It goes by the metadata of a random broker, which may be
// stale.
func (p *kafkaProcess) callLeader(index int32, serve func(*kafkaReplica, replyFunc), done replyFunc) {
	b := p.k.randomHost().broker
	if state := b.image.Topic(kafkaTopic).Partition(index); state != nil && state.Leader != meta.NoNode {
		b = p.k.hosts[state.Leader].broker
	}
	if !b.alive { // the connection is refused
		p.backOff(func() { done(kerr.NotLeaderOrFollower) })
		return
	}
	p.call(b.kafkaProcess, func(reply replyFunc) {
		if r := b.replicas[index]; r.leader != nil {
			serve(r, reply)
		} else {
			reply(kerr.NotLeaderOrFollower)
		}
	}, done)
}

// retriableCode reports whether the same request should be sent again.
func retriableCode(code kerr.Code) bool {
	return code == kerr.RequestTimedOut || code == kerr.NotLeaderOrFollower || code == kerr.NotEnoughReplicas ||
		code == kerr.ConcurrentTransactions
}
