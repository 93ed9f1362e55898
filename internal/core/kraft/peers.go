package kraft

import (
	"slices"
	"time"
)

// peer is the requests to one node: one at a time, then, after a failure, none for a while. Forgotten at
// every move.
type peer struct {
	id    ID
	at    Endpoint
	sent  time.Time // of the latest request
	tag   uint64    // in flight; 0: none
	until time.Time // in flight: when to give up; else: when the next may leave
}

func (c *Core) peerByTag(tag uint64) *peer {
	for _, p := range c.peers {
		if p.tag == tag && tag != 0 {
			return p
		}
	}
	return nil
}

func (c *Core) ready(id ID) bool {
	p := c.peers[id]
	return p == nil || p.tag == 0 && !c.now.Before(p.until)
}

// send is false when the node isn't ready.
func (c *Core) send(id ID, at Endpoint, body Request) bool {
	if !c.ready(id) {
		return false
	}
	p := c.peers[id]
	if p == nil {
		p = &peer{id: id}
		c.peers[id] = p
	}
	c.lastTag++
	p.at, p.tag, p.sent, p.until = at, c.lastTag, c.now, c.now.Add(c.cfg.RequestTimeout)
	c.out.Sends = append(c.out.Sends, Send{Tag: p.tag, To: id, At: at, Body: body})
	return true
}

// sendToVoter asks a voter at its default listener.
func (c *Core) sendToVoter(v *Voter, body Request) bool {
	at, ok := endpointOf(v.Endpoints, c.cfg.Listener)
	return ok && c.ready(v.ID) && c.send(v.ID, c.routeTo(v.ID, at), body)
}

func (c *Core) giveUp(p *peer) {
	c.leaderUnreachable = c.leaderUnreachable || p.id == c.leader
	if p.tag == c.fetching {
		c.fetching, c.unanswered = 0, p.at
	}
	c.backOff(p)
}

func (c *Core) backOff(p *peer) {
	p.tag, p.until = 0, c.now.Add(c.cfg.RetryBackoff)
}

func (c *Core) expireRequests() {
	for _, p := range c.peers {
		if p.tag != 0 && !c.now.Before(p.until) {
			c.giveUp(p)
		}
	}
}

// usable applies what every response means and says whether its own content counts.
func (c *Core) usable(p *peer, r Response) bool {
	s := r.status()
	p.until = time.Time{}
	role, epoch := c.role, c.epoch
	if c.confirmRoute(p, s); p.id == c.leader {
		c.leaderUnreachable = s.Top != None || s.Error != None
	}
	if s.Top != None {
		if s.Top == ClusterAuthFailed {
			c.fatal("not authorized to take part in the cluster: add this node's principal, which the controller logs with the denial, to the controllers' super.users")
		}
		if s.Top == WrongClusterID {
			c.onForeignCluster(p.at)
		}
		c.backOff(p)
		return false
	}
	c.foreign = slices.DeleteFunc(c.foreign, func(e Endpoint) bool { return sameAddress(e, p.at) })
	switch {
	case s.Epoch < c.epoch || s.Error == UnknownEpoch:
	case s.Epoch > c.epoch || s.Error == FencedEpoch || s.Error == NotLeader:
		c.learn(s.Leader, s.Epoch, s.At)
	default:
		if s.Leader != NoID {
			c.learn(s.Leader, s.Epoch, s.At)
		}
		if s.Error == None {
			return c.out.Fatal == nil
		}
	}
	if s.Error != None && role == c.role && epoch == c.epoch {
		// The answer changed nothing: asking again at once would only spin.
		c.backOff(p)
	}
	return false
}
