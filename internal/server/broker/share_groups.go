package broker

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/server/partition"
	"github.com/kalda/kalda/internal/wire"
)

// shareGroups is what share groups fetch and hold at this node (KIP-932). Whether somebody is a member of a
// group is the group coordinator's business: here a session is enough, as in Apache.
//
// mu comes before the mu of a sharedPartition.
type shareGroups struct {
	b        *Broker
	mu       sync.Mutex
	sessions map[shareMember]*shareSession
	groups   map[string]*shareGroup
	metrics  map[string]*ShareGroupMetrics
	posts    posts
}

type shareMember struct{ group, id string }

// shareGroup is a group that has sessions here. With the last of them goes what is known of its partitions:
// the share coordinator has it, and it may be changed there while nobody is in the group.
type shareGroup struct {
	sessions int
	parts    map[partID]*sharedPartition
	rules    config.ShareConfig
	image    *meta.Image // that rules are of
}

type partID struct {
	topic meta.UUID
	n     int32
}

// shareSession is what one member fetches. All but ended is guarded by shareGroups.mu.
type shareSession struct {
	shareMember
	conn  *wire.Conn      // its end is the session's
	epoch int32           // the next request's
	list  []partID        // to be fetched
	known map[partID]bool // true: in list; false: not any more, but the member may still have records of it
	ended atomic.Bool     // what belongs to the member was given back
}

// The epochs of a share session with a meaning of their own.
const (
	shareInitial int32 = 0
	shareFinal   int32 = -1
)

func (g *shareGroups) init(b *Broker) {
	g.b, g.sessions, g.groups = b, map[shareMember]*shareSession{}, map[string]*shareGroup{}
	g.metrics, g.posts.of = map[string]*ShareGroupMetrics{}, map[share.Key]*post{}
}

// begin makes a session, which takes the place of an older one of the member.
func (g *shareGroups) begin(conn *wire.Conn, m shareMember, parts []partID) (*shareSession, kerr.Code) {
	conn.OnClose(func() { g.closed(conn) })
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.sessions[m]
	if old == nil && len(g.sessions) >= g.b.cfg.ShareSessions {
		return nil, kerr.ShareSessionLimitReached
	}
	s := &shareSession{shareMember: m, conn: conn, epoch: 1, known: map[partID]bool{}}
	if old != nil {
		for id := range old.known {
			g.unlist(s, id)
		}
	} else {
		if g.groups[m.group] == nil {
			g.groups[m.group] = &shareGroup{parts: map[partID]*sharedPartition{}}
		}
		g.groups[m.group].sessions++
	}
	g.sessions[m] = s
	s.add(parts)
	g.b.m.ShareSessions.Set(int64(len(g.sessions)))
	return s, kerr.None
}

func (s *shareSession) add(parts []partID) {
	for _, id := range parts {
		if !s.known[id] {
			s.known[id] = true
			s.list = append(s.list, id)
		}
	}
}

// unlist has a partition not fetched any more. Of those that aren't here the member has nothing: clients may
// name any. Under mu.
func (g *shareGroups) unlist(s *shareSession, id partID) {
	if now := g.groups[s.group]; now != nil && now.parts[id] != nil {
		s.known[id] = false
	} else {
		delete(s.known, id)
	}
}

// next finds the session of a request that isn't a member's first.
func (g *shareGroups) next(m shareMember, epoch int32) (*shareSession, kerr.Code) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.sessions[m]
	switch {
	case s == nil:
		return nil, kerr.ShareSessionNotFound
	case epoch == shareFinal:
	case epoch != s.epoch:
		return nil, kerr.InvalidShareSessionEpoch
	case epoch == math.MaxInt32:
		s.epoch = 1
	default:
		s.epoch++
	}
	return s, kerr.None
}

// change takes over what a request adds to its session and what it doesn't want any more, and returns what is
// to be fetched. Each request begins with another partition, so that all have their turn.
func (g *shareGroups) change(s *shareSession, add, forget []partID) []partID {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.add(add)
	for _, id := range forget {
		if s.known[id] {
			g.unlist(s, id)
		}
	}
	list := s.list[:0]
	for _, id := range s.list {
		if s.known[id] {
			list = append(list, id)
		}
	}
	s.list = list
	if len(list) == 0 {
		return nil
	}
	turn := int(s.epoch-1) % len(list)
	return append(append(make([]partID, 0, len(list)), list[turn:]...), list[:turn]...)
}

// end ends a session: what the member held is available again.
func (g *shareGroups) end(s *shareSession) {
	g.mu.Lock()
	if g.sessions[s.shareMember] != s {
		g.mu.Unlock()
		return // another took its place, or ended it
	}
	s.ended.Store(true)
	delete(g.sessions, s.shareMember)
	g.b.m.ShareSessions.Set(int64(len(g.sessions)))
	group := g.groups[s.group]
	group.sessions--
	last := group.sessions == 0
	if last {
		delete(g.groups, s.group)
	}
	var held []*sharedPartition
	for id := range s.known {
		if p := group.parts[id]; p != nil {
			held = append(held, p)
		}
	}
	g.mu.Unlock()
	for _, p := range held {
		p.leave(s.id)
	}
	if last {
		for _, p := range group.parts { // nobody else can reach them now
			p.retire()
		}
	}
}

// stop ends all sessions: share groups aren't served any more.
func (g *shareGroups) stop() {
	g.mu.Lock()
	all := slices.Collect(maps.Values(g.sessions))
	g.mu.Unlock()
	for _, s := range all {
		g.end(s)
	}
}

// closed ends the sessions that were begun on a connection.
func (g *shareGroups) closed(conn *wire.Conn) {
	var over []*shareSession
	g.mu.Lock()
	for _, s := range g.sessions {
		if s.conn == conn {
			over = append(over, s)
		}
	}
	g.mu.Unlock()
	for _, s := range over {
		g.b.m.ShareSessionEvictions.Inc()
		g.end(s)
	}
}

// partition is a partition as a group sees it; it is made, and its state asked for, when it is first needed.
// nil with no code: the group has no sessions any more.
func (g *shareGroups) partition(group string, id partID) (*sharedPartition, kerr.Code) {
	p, code := g.b.shareable(id)
	if code != kerr.None {
		g.drop(group, id)
		return nil, code
	}
	g.mu.Lock()
	now := g.groups[group]
	if now == nil {
		g.mu.Unlock()
		return nil, kerr.None
	}
	old := now.parts[id]
	if old != nil && old.p == p && !old.stale() {
		g.mu.Unlock()
		return old, kerr.None
	}
	s := newSharedPartition(g, group, p)
	if old != nil {
		s.before = old.trouble()
	}
	now.parts[id] = s
	g.mu.Unlock()
	if old != nil {
		old.retire()
	}
	s.load()
	return s, kerr.None
}

// drop lets go of a partition that isn't led here any more.
func (g *shareGroups) drop(group string, id partID) {
	g.mu.Lock()
	var old *sharedPartition
	if now := g.groups[group]; now != nil {
		old = now.parts[id]
		delete(now.parts, id)
	}
	g.mu.Unlock()
	if old != nil {
		old.retire()
	}
}

// removed lets go of partitions of topics that are gone. Sessions that fetch them are told so.
func (g *shareGroups) removed(topics []*partition.Topic) {
	if len(topics) == 0 {
		return
	}
	gone := map[meta.UUID]bool{}
	for _, t := range topics {
		gone[t.ID] = true
	}
	var over []*sharedPartition
	g.mu.Lock()
	for _, group := range g.groups {
		for id, p := range group.parts {
			if gone[id.topic] {
				delete(group.parts, id)
				over = append(over, p)
			}
		}
	}
	for _, s := range g.sessions {
		maps.DeleteFunc(s.known, func(id partID, fetched bool) bool { return gone[id.topic] && !fetched })
	}
	g.mu.Unlock()
	for _, p := range over {
		p.retire()
	}
}

// known is a partition that partition has made, nil if there is none.
func (g *shareGroups) known(group string, id partID) *sharedPartition {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := g.groups[group]; now != nil {
		return now.parts[id]
	}
	return nil
}

// shareable finds a partition that this node leads.
func (b *Broker) shareable(id partID) (*Partition, kerr.Code) {
	p := b.PartitionByID(id.topic, id.n)
	switch {
	case p == nil:
		if t := b.Image().TopicByID(id.topic); t != nil {
			return nil, notHosted(len(t.Partitions), id.n)
		}
		return nil, kerr.UnknownTopicID
	case p.Offline():
		return nil, kerr.KafkaStorageError
	case !p.IsLeader():
		return nil, kerr.NotLeaderOrFollower
	}
	return p, kerr.None
}

// rules is a group's configuration now.
func (g *shareGroups) rules(group string) config.ShareConfig {
	img := g.b.Image()
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.groups[group]
	if now != nil && now.image == img {
		return now.rules
	}
	c := g.b.cfg.ShareGroup(img.Config(meta.ConfigGroup, group), g.b.dynamic(img))
	if img.Feature(meta.FeatureShare) < 2 {
		c.Letters = config.LetterConfig{}
	}
	if now != nil {
		now.rules, now.image = c, img
	}
	return c
}
