package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/controller/liveness"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/quorum"
)

// This file decides when a broker counts as gone. Apache waits for its session to time out. Kalda also
// fences a broker as soon as both directions show a dead process: its port refuses connections, and the
// connections that it had opened to this controller are closed. A firewall or a proxy in front of a live
// broker causes only the first.
//
// A wrong decision loses no record. It never causes an unclean election, leader and broker epochs keep a
// fenced broker from committing anything, and its next heartbeat unfences it.

// connectionLoss is what this controller saw of a broker since that broker's last sign of life.
type connectionLoss struct {
	epoch   int64
	since   time.Time
	refused bool // The broker's port currently refuses connections.
}

// OnConnection records a liveness.Watcher's report, also on a standby controller. If the quorum's queue is
// full, the report is dropped and the session timeout applies.
func (c *Controller) OnConnection(id meta.NodeID, epoch int64, e liveness.Event) {
	_ = c.quorum.Submit(func(w quorum.Writer) {
		if _, lost := c.connLosses[id]; lost || e != liveness.Connected {
			c.connLosses[id] = connectionLoss{epoch: epoch, since: w.Now(), refused: e == liveness.Refused}
		}
	})
}

// onHangUp records the end of a connection that a node had opened to this controller. The report is dropped
// if the quorum's queue is full.
func (c *Controller) onHangUp(id meta.NodeID) {
	_ = c.quorum.Submit(func(quorum.Writer) {
		if c.active != nil && c.active.sessions[id] != nil {
			c.active.sessions[id].hungUp = true
		}
	})
}

// reviewConnectionLosses runs when this controller becomes active. It forgets the losses that are older than
// half a session, because those brokers stayed registered under the previous controller. The end of that
// controller's leadership counts as a hang-up of the broker in the same process, which may never have opened
// a connection to this controller.
func (c *Controller) reviewConnectionLosses(now time.Time) {
	maps.DeleteFunc(c.connLosses, func(_ meta.NodeID, loss connectionLoss) bool {
		return now.Sub(loss.since) > c.cfg.SessionTimeout/2
	})
	if s := c.active.sessions[c.previousActive]; s != nil {
		s.hungUp = true
	}
	c.previousActive = meta.NoNode
}

// mayFenceEarly reports whether b's process has died, as far as connections can tell, and a mistake would be
// harmless.
func (c *Controller) mayFenceEarly(b *meta.Broker, s *session, w quorum.Writer) bool {
	loss, lost := c.lossOf(b)
	return lost && loss.refused && s.hungUp && !c.Inbound.Connected(b.ID) && c.Planner(w).MayFenceEarly(b.ID)
}

// mustFenceOthersFirst reports whether id's session must not end yet, because brokers that fell silent before
// it have missed a heartbeat. That is so if ending it would leave an ISR to only such brokers, or if the
// fencing of one is overdue, since that one could then take id's place in an ELR. Their sessions must expire
// first, so that id remains the candidate for leader.
func (c *Controller) mustFenceOthersFirst(id meta.NodeID, now time.Time) bool {
	var overdue []meta.NodeID
	for other, s := range c.active.sessions {
		if s.lastHeard.Before(c.active.sessions[id].lastHeard) && now.Sub(s.lastHeard) > c.cfg.SessionTimeout/3 {
			if c.isFenceOverdue(other, now) {
				return true
			}
			overdue = append(overdue, other)
		}
	}
	return len(overdue) > 0 && c.active.pending.LeavesISROnlyTo(id, overdue)
}

// anyFenceOverdue reports whether another active broker has been silent for a whole session, and is unfenced
// only because this controller has paused. Its heartbeat or the next session check ends that state.
func (c *Controller) anyFenceOverdue(now time.Time, except meta.NodeID) bool {
	for id := range c.active.sessions {
		if id != except && c.isFenceOverdue(id, now) {
			return true
		}
	}
	return false
}

// isFenceOverdue reports whether id, which has a session, is still active after a whole session of silence.
func (c *Controller) isFenceOverdue(id meta.NodeID, now time.Time) bool {
	return now.Sub(c.active.sessions[id].lastHeard) > c.cfg.SessionTimeout &&
		c.active.pending.Broker(id).Active()
}

func (c *Controller) lossOf(b *meta.Broker) (loss connectionLoss, ok bool) {
	loss, ok = c.connLosses[b.ID]
	return loss, ok && loss.epoch == b.Epoch
}

// expireSessions fences the brokers that died or were silent for a whole session, and returns when to look
// again.
func (c *Controller) expireSessions(now time.Time, w quorum.Writer) time.Time {
	next := now.Add(c.sessionCheckInterval())
	c.extendSessionsAfterPause(now)
	for _, b := range c.fencingOrder(now) {
		s := c.active.sessions[b.ID]
		if s == nil || b.Epoch != s.epoch || b.Fenced {
			continue
		}
		switch expiry := c.expiryOf(s); {
		case c.mayFenceEarly(b, s, w) && !c.mustFenceOthersFirst(b.ID, now):
			c.fence(w, b.ID, "its connections were closed and its port refuses new ones")
			c.Metrics.FastFailovers.Inc()
		case c.isLocal(b) && len(c.active.sessions) == 1:
			// The broker is in this process, so it is alive, and no other broker could take over from it.
		case !now.Before(expiry):
			c.fence(w, b.ID, "its session timed out")
			c.Metrics.SessionTimeouts.Inc()
		case expiry.Before(next):
			next = expiry
		}
	}
	return next
}

// fencingOrder lists the brokers that have a session, with the longest silent first and those whose successor
// is waiting last. The order matters because the last member of an ISR remains its candidate for leader. Ties
// are in order of id, so that a simulation is repeatable.
func (c *Controller) fencingOrder(now time.Time) []*meta.Broker {
	var first, last []*meta.Broker
	for b := range c.active.pending.Brokers() {
		switch s := c.active.sessions[b.ID]; {
		case s == nil:
		case s.successorWaiting(now):
			last = append(last, b)
		default:
			first = append(first, b)
		}
	}
	slices.SortStableFunc(first, func(a, b *meta.Broker) int {
		return c.active.sessions[a.ID].lastHeard.Compare(c.active.sessions[b.ID].lastHeard)
	})
	return append(first, last...)
}

// extendSessionsAfterPause keeps all sessions alive until the next check, if this controller has not run for
// half a session because its process was stopped or its disk stalled. The brokers' heartbeats are then still
// in the sockets. A session is extended only once, so it expires even if the pauses repeat.
func (c *Controller) extendSessionsAfterPause(now time.Time) {
	if now.Sub(c.active.lastTick) > c.cfg.SessionTimeout/2 {
		for _, s := range c.active.sessions {
			if s.extension == 0 {
				s.extension = max(0, now.Add(c.sessionCheckInterval()).Sub(c.expiryOf(s)))
			}
		}
	}
	c.active.lastTick = now
}

func (c *Controller) sessionCheckInterval() time.Duration { return c.cfg.SessionTimeout / 8 }

func (c *Controller) expiryOf(s *session) time.Time {
	return s.lastHeard.Add(c.cfg.SessionTimeout + s.extension)
}

func (c *Controller) fence(w quorum.Writer, id meta.NodeID, reason string) {
	c.cfg.Logger.Info("fencing a broker: "+reason, "broker", id)
	if err := c.Append(w, c.Planner(w).Fence(id)); err != nil {
		c.cfg.Logger.Error("cannot fence a broker", "broker", id, "error", err)
		return
	}
	delete(c.active.sessions, id)
}

func (c *Controller) isLocal(b *meta.Broker) bool { return c.cfg.Broker && b.ID == c.cfg.Self }

// mayReplace reports whether the incarnation next may take over the registration old. Apache always waits for
// the old session to expire, which keeps a restarted broker out for that long. The session must have
// expired when the registration arrived, because later heartbeats of old are still queued behind it.
func (c *Controller) mayReplace(old, next *meta.Broker, arrived, now time.Time) bool {
	s := c.active.sessions[old.ID]
	if s == nil || s.epoch != old.Epoch {
		return true
	}
	if !arrived.Before(c.expiryOf(s)) {
		return !c.mustFenceOthersFirst(old.ID, now) // After a pause, requests are handled before the timer.
	}
	if c.isLocal(old) && !s.confirmed {
		return true // This process leads the quorum under that node id, so old was its predecessor.
	}
	// A process that has locked the same directories and bound the same addresses is a restart, unless the
	// machine was cloned. So a broker that is known to be serving keeps its registration.
	_, lost := c.lossOf(old)
	lost = lost && !c.Inbound.Heartbeating(old.ID)
	isServing := !lost && !old.Fenced && s.confirmed
	return c.cfg.FastFailover && !isServing && sameInstallation(old, next) &&
		!c.mustFenceOthersFirst(old.ID, now)
}

// deferRegistration reports whether the incarnation next has to wait, because registering would leave an ISR
// to brokers that may be down, as after a stop of the whole cluster. It waits until one of those sends a
// heartbeat or the sessions expire.
func (c *Controller) deferRegistration(p *meta.Planner, old, next *meta.Broker, now time.Time) bool {
	s := c.active.sessions[next.ID]
	if old == nil || old.Incarnation == next.Incarnation || s == nil || s.confirmed {
		return false
	}
	running := func(id meta.NodeID) bool {
		other := c.active.sessions[id]
		return other != nil && other.confirmed
	}
	silent := func(id meta.NodeID) bool {
		other := c.active.sessions[id]
		return other != nil && !other.confirmed && !other.successorWaiting(now)
	}
	if p.MayRegisterEarly(next, running, silent) {
		return false
	}
	s.deferredAt = now
	return true
}

// sameInstallation reports whether two registrations share a log directory and an endpoint.
func sameInstallation(a, b *meta.Broker) bool {
	return slices.ContainsFunc(a.LogDirs, func(d meta.UUID) bool { return slices.Contains(b.LogDirs, d) }) &&
		slices.ContainsFunc(a.Endpoints, func(e meta.Endpoint) bool { return slices.Contains(b.Endpoints, e) })
}

// Metrics counts a controller's decisions about sessions and its own elections.
type Metrics struct {
	FastFailovers, SessionTimeouts, Activations obs.Counter
}
