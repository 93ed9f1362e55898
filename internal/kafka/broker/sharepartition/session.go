package sharepartition

import (
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// The session epochs that open and close a session.
const (
	InitialEpoch int32 = 0
	FinalEpoch   int32 = -1
)

// Member names a member of a share group.
type Member struct{ Group, ID string }

// Session is what one member fetches. Cache.mu guards the fields that change, except ended.
type Session struct {
	Member
	conn    *wire.Conn // the session ends with it
	epoch   int32      // of the next request
	fetched []ident.TopicIDPartition
	// known is false for a partition that is no longer fetched, but of which the member may still hold records.
	known map[ident.TopicIDPartition]bool
	ended atomic.Bool // the member's records were released

	openedAt time.Time
}

// OpenSession starts a session, which replaces the member's previous one.
func (c *Cache) OpenSession(
	conn *wire.Conn, m Member, partitions []ident.TopicIDPartition,
) (*Session, kerr.Code) {
	conn.OnClose(func() { c.onDisconnect(conn) })
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.sessions[m]
	if old == nil && len(c.sessions) >= c.cfg.MaxSessions {
		return nil, kerr.ShareSessionLimitReached
	}
	s := &Session{
		Member: m, conn: conn, epoch: 1, known: map[ident.TopicIDPartition]bool{}, openedAt: time.Now(),
	}
	if old != nil {
		for id := range old.known {
			c.forget(s, id)
		}
	} else {
		if c.groups[m.Group] == nil {
			c.groups[m.Group] = &shareGroup{partitions: map[ident.TopicIDPartition]*Partition{}}
		}
		c.groups[m.Group].sessions++
	}
	c.sessions[m] = s
	s.add(partitions)
	c.cfg.Metrics.Sessions.Set(int64(len(c.sessions)))
	return s, kerr.None
}

func (s *Session) add(partitions []ident.TopicIDPartition) {
	for _, id := range partitions {
		if !s.known[id] {
			s.known[id] = true
			s.fetched = append(s.fetched, id)
		}
	}
}

// forget stops fetching a partition. Clients may name any partition, so to bound s.known, only a loaded
// partition stays in it. The caller holds mu.
func (c *Cache) forget(s *Session, id ident.TopicIDPartition) {
	if g := c.groups[s.Group]; g != nil && g.partitions[id] != nil {
		s.known[id] = false
	} else {
		delete(s.known, id)
	}
}

// ContinueSession returns a member's session and advances its epoch.
func (c *Cache) ContinueSession(m Member, epoch int32) (*Session, kerr.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[m]
	switch {
	case s == nil:
		return nil, kerr.ShareSessionNotFound
	case epoch == FinalEpoch:
	case epoch != s.epoch:
		return nil, kerr.InvalidShareSessionEpoch
	case epoch == math.MaxInt32:
		s.epoch = 1
	default:
		s.epoch++
	}
	return s, kerr.None
}

// UpdateSession adds and forgets partitions and returns those to fetch, in the order of their turns.
func (c *Cache) UpdateSession(s *Session, add, forget []ident.TopicIDPartition) []ident.TopicIDPartition {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.add(add)
	for _, id := range forget {
		if s.known[id] {
			c.forget(s, id)
		}
	}
	s.fetched = slices.DeleteFunc(s.fetched, func(id ident.TopicIDPartition) bool { return !s.known[id] })
	return slices.Clone(s.fetched)
}

// EndTurn moves a partition to the end of a session's order. A fetch calls it for the first partition in
// which it found records, the only one that could use the request's whole limits. A partition with a backlog
// thus advances with every fetch until it is first, whatever other requests the member sends in between.
func (c *Cache) EndTurn(s *Session, id ident.TopicIDPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(s.fetched, id); i >= 0 {
		s.fetched = append(slices.Delete(s.fetched, i, i+1), id)
	}
}

// EndSession ends a session and releases the records that its member holds.
func (c *Cache) EndSession(s *Session) {
	c.mu.Lock()
	if c.sessions[s.Member] != s { // It was replaced or has ended already.
		c.mu.Unlock()
		return
	}
	s.ended.Store(true)
	delete(c.sessions, s.Member)
	c.cfg.Metrics.Sessions.Set(int64(len(c.sessions)))
	g := c.groups[s.Group]
	g.sessions--
	last := g.sessions == 0
	if last {
		delete(c.groups, s.Group)
	}
	var held []*Partition
	for id := range s.known {
		if p := g.partitions[id]; p != nil {
			held = append(held, p)
		}
	}
	c.mu.Unlock()
	for _, p := range held {
		p.release(func() *share.Plan { return p.core.ReleaseMember(s.ID) })
	}
	if last {
		for _, p := range g.partitions { // Nothing else can reach the map now.
			p.close()
		}
	}
}

// EndSessions ends all sessions.
func (c *Cache) EndSessions() {
	for _, s := range c.allSessions() {
		go c.EndSession(s) // A read that hangs may hold the mutex of one of its partitions.
	}
}

func (c *Cache) onDisconnect(conn *wire.Conn) {
	for _, s := range c.allSessions() {
		if s.conn == conn {
			c.cfg.Metrics.SessionEvictions.Inc()
			c.EndSession(s)
		}
	}
}

func (c *Cache) allSessions() []*Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.sessions))
}
