package kraft

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// peer tracks the requests to one node. At most one is in flight, apart from a pipeline's, and a failure is
// followed by a backoff. All peers are forgotten at every change of state.
type peer struct {
	id        ID
	endpoint  Endpoint
	sentAt    time.Time // When the latest request was sent.
	requestID uint64    // The id of the request in flight, or 0.
	busyUntil time.Time // When the request in flight times out or, without one, when the backoff ends.
}

func (c *Core) peerByRequestID(requestID uint64) *peer {
	for _, p := range c.peers {
		if p.requestID == requestID && requestID != 0 {
			return p
		}
	}
	return nil
}

func (c *Core) canSendTo(id ID) bool {
	p := c.peers[id]
	return p == nil || p.requestID == 0 && !c.now.Before(p.busyUntil)
}

// send queues a request. It returns false if a request to that node is in flight or backing off.
func (c *Core) send(id ID, at Endpoint, body Request) bool {
	if !c.canSendTo(id) {
		return false
	}
	p := c.peers[id]
	if p == nil {
		p = &peer{id: id}
		c.peers[id] = p
	}
	c.sizeFetch(body)
	c.lastRequestID++
	p.endpoint, p.requestID, p.sentAt, p.busyUntil = at, c.lastRequestID, c.now,
		c.now.Add(c.cfg.RequestTimeout)
	c.effects.Sends = append(c.effects.Sends, Send{RequestID: p.requestID, To: id, Endpoint: at, Body: body})
	return true
}

// sendToVoter sends a request to a voter's endpoint for Config.Listener.
func (c *Core) sendToVoter(v *Voter, body Request) bool {
	at, ok := endpointOf(v.Endpoints, c.cfg.Listener)
	return ok && c.canSendTo(v.ID) && c.send(v.ID, c.nextAddressOfVoter(v.ID, at), body)
}

// abandonRequest gives up the request in flight to p, which has failed or timed out, and starts the backoff.
func (c *Core) abandonRequest(p *peer) {
	c.leaderUnreachable = c.leaderUnreachable || p.id == c.leader
	if p.requestID == c.inFlightFetchID {
		c.inFlightFetchID, c.lastFailedFetchEndpoint = 0, p.endpoint
	}
	c.backOff(p)
}

func (c *Core) backOff(p *peer) {
	p.requestID, p.busyUntil = 0, c.now.Add(c.cfg.RetryBackoff)
}

func (c *Core) expireRequests() {
	for _, p := range c.peers {
		if p.requestID != 0 && !c.now.Before(p.busyUntil) {
			c.abandonRequest(p)
		}
	}
}

// applyResponseStatus acts on the Status that every response has: its errors, and the epoch and the leader
// that the responder knows. It reports whether the caller should handle the rest of the response.
func (c *Core) applyResponseStatus(p *peer, r Response) bool {
	s := r.status()
	p.busyUntil = time.Time{}
	role, epoch := c.role, c.epoch
	c.recordWhetherVoterAnswered(p, s)
	if p.id == c.leader {
		c.leaderUnreachable = s.TopLevelError != kerr.None || s.Error != kerr.None
	}
	if s.TopLevelError != kerr.None {
		if s.TopLevelError == kerr.ClusterAuthorizationFailed {
			c.fatal("this node is not authorized to take part in the cluster: add its principal, which the controller logs with the denial, to the controllers' super.users")
		}
		if s.TopLevelError == kerr.InconsistentClusterID {
			c.onOtherClusterID(p.endpoint)
		}
		c.backOff(p)
		return false
	}
	c.otherClusterContacts = slices.DeleteFunc(c.otherClusterContacts,
		func(e Endpoint) bool { return sameAddress(e, p.endpoint) })
	switch {
	case s.Epoch < c.epoch || s.Error == kerr.UnknownLeaderEpoch:
	case s.Epoch > c.epoch || s.Error == kerr.FencedLeaderEpoch || s.Error == kerr.NotLeaderOrFollower:
		c.observeLeader(s.Leader, s.Epoch, s.Endpoints)
	default:
		if s.Leader != NoID {
			c.observeLeader(s.Leader, s.Epoch, s.Endpoints)
		}
		if s.Error == kerr.None {
			return c.effects.Fatal == nil
		}
	}
	if s.Error != kerr.None && role == c.role && epoch == c.epoch {
		// The response changed nothing, so an immediate retry would be a busy loop.
		c.backOff(p)
	}
	return false
}
