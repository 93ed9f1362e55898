package zookeeper

import "time"

// A session may expire only if the leader can have gone a whole timeout without hearing of it. A client
// cannot tell: a follower that is cut off still answers pings. So the run samples the path from each client
// to the leader. A slow disk, a busy server and a slow reader leave that path intact, and are no excuse.

const sampleInterval = 200 * time.Millisecond

// pingsPerTimeout is how often a client pings, whatever else it sends.
const pingsPerTimeout = 6

// contact is what the run knows about the leader's contact with one session.
type contact struct {
	heard       time.Time   // the leader has certainly heard of the session since
	path        *connection // over which its pings reach the leader, or nil
	pathSince   time.Time
	inDangerAt  time.Time // when the leader could last have expired it
	confirmedAt time.Time // a write that was sent then has succeeded, so it had not expired before
}

func (r *run) sample() {
	if r.clientCtx.Err() != nil {
		return
	}
	all, now := r.roles(), time.Now()
	leader, leadsSince := r.newestLeader(all)
	for s, role := range all {
		if role.Serving && !all.servesUnder(s, leader) {
			r.splitAt = now
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.clients {
		s, conn := c.session, c.conn
		if s == nil {
			continue
		}
		if conn != nil && !c.reachesLeader(all, leader) {
			conn = nil
		}
		if s.path != conn {
			s.path, s.pathSince = conn, now
		}
		// A learner reports its clients twice a tick. The rest allows for latency, and for a cut between samples.
		reportTime := s.timeout/pingsPerTimeout + r.tick()/2 + 4*maxHarmlessDelay + sampleInterval
		if conn != nil && now.Sub(s.pathSince) >= reportTime {
			s.heard = now.Add(-reportTime)
		}
		// A new leader gives every session a whole timeout.
		if leader != nil && min(now.Sub(s.heard), now.Sub(leadsSince)) >= s.timeout-2*sampleInterval {
			s.inDangerAt = now
		}
	}
}

// reachesLeader reports whether nothing holds up the pings on the client's connection.
func (c *client) reachesLeader(all roles, leader *server) bool {
	conn := c.conn
	intact := func(a, b string) bool { return !c.impaired[link{a, b}] && !c.impaired[link{b, a}] }
	return all.servesUnder(conn.server, leader) && !all[conn.server].Since.After(conn.attachedAt) &&
		!time.Now().Before(conn.stalledUntil) &&
		intact(c.name, conn.server.host) && intact(conn.server.host, leader.host)
}

// checkExpiry is called when a server has told a client that its session has expired.
func (r *run) checkExpiry(s *session, by *server) {
	r.sample()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !s.inDangerAt.IsZero() && s.confirmedAt.Sub(s.inDangerAt) <= 2*sampleInterval:
		r.count(expiryAllowed)
	case time.Since(r.splitAt) < s.timeout: // As in Apache's, a deposed leader answers from what it knows.
		r.count(deposedLeaderRead)
	default:
		r.report(liveSessionEnded, "%s says that %s has expired. Its timeout is %v; the leader had pings %v ago",
			by.host, s, s.timeout, time.Since(s.heard).Round(time.Millisecond))
	}
}
