package replica

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
)

// The epochs of a fetch request with a meaning of their own (KIP-227).
const (
	InitialEpoch int32 = 0  // a full request that wants a session
	FinalEpoch   int32 = -1 // a full request without one; it ends the session it names
)

// PartitionKey names a partition in a session: by topic name below Fetch v13, by topic id from there on.
type PartitionKey struct {
	Topic     string
	ID        [16]byte
	Partition int32
}

// SessionPartition is one partition that a session fetches.
type SessionPartition struct {
	PartitionKey
	Name             string // the topic's name, which the caller resolves from ID; empty while unknown
	FetchOffset      batch.Offset
	LogStart         batch.Offset // the follower's, -1 for consumers
	MaxBytes         int32
	LeaderEpoch      int32        // -1: not checked
	LastFetchedEpoch int32        // epoch of the last fetched record, -1: not checked
	NoSpace          bool         // The follower's disk had no space for the previous answer.
	ExpiredLocally   batch.Offset // a number of offsets; see tags.ExpiredLocally
	// Continue says that FetchOffset only acknowledges records, and that the leader continues after those
	// that it has sent. Each request that names the partition sets it anew.
	Continue      bool
	Attachment    any   // for the owner of the cache
	turn          int64 // the place in the session's order, which a suspension does not change
	idleResponses int32
	suspended     bool
	highWater     batch.Offset
	sentLogStart  batch.Offset
	sentEnd       batch.Offset // the Span.Next of the latest answer; -1 if that was not pipelined
	prev, next    *SessionPartition
}

// Session holds the partitions that one client fetches, in the order in which they are read. The zero value
// is an empty session that is not in a cache.
type Session struct {
	// Attachment is for the owner of the cache.
	Attachment any

	id          int32
	epoch       int32 // the one that the next request must carry
	byID        bool
	privileged  bool // a follower's
	busy        bool // between Begin and End
	cached      cacheEntry
	parts       map[PartitionKey]*SessionPartition
	first, last *SessionPartition // the list of the partitions that are not suspended
	lastTurn    int64
	unordered   bool // Resume has added partitions to the list, and First has not sorted it yet.
	sortBuffer  []*SessionPartition
}

// ID returns the session's id, or 0 if it is not in a cache.
func (s *Session) ID() int32 { return s.id }

// Len is the number of partitions.
func (s *Session) Len() int { return len(s.parts) }

// First returns the partition that is read first.
func (s *Session) First() *SessionPartition {
	if s.unordered {
		s.sortByTurn()
	}
	return s.first
}

// sortByTurn gives resumed partitions the places that they would have without their suspension.
func (s *Session) sortByTurn() {
	list := s.sortBuffer[:0]
	for p := s.first; p != nil; p = p.next {
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b *SessionPartition) int { return cmp.Compare(a.turn, b.turn) })
	s.first, s.last = nil, nil
	for _, p := range list {
		s.link(p)
	}
	clear(list)
	s.sortBuffer, s.unordered = list, false
}

// All iterates over the partitions in no particular order, including the suspended ones.
func (s *Session) All() iter.Seq[*SessionPartition] { return maps.Values(s.parts) }

// Next is the partition after p.
func (p *SessionPartition) Next() *SessionPartition { return p.next }

// Put adds a partition at the end, or updates the fetch parameters of one that is in the session and
// resumes it. It returns the session's entry.
func (s *Session) Put(p SessionPartition) *SessionPartition {
	if old := s.parts[p.PartitionKey]; old != nil {
		if s.privileged && old.LeaderEpoch != p.LeaderEpoch {
			old.highWater = -1 // A follower discards an answer that arrives after its leader epoch has changed.
		}
		if !p.Continue && old.sentEnd >= 0 {
			old.highWater, old.sentEnd = -1, -1 // The follower discards the answers in flight.
		}
		old.Continue = p.Continue
		old.FetchOffset, old.LogStart, old.MaxBytes, old.ExpiredLocally = p.FetchOffset, p.LogStart, p.MaxBytes,
			p.ExpiredLocally
		old.LeaderEpoch, old.LastFetchedEpoch, old.NoSpace = p.LeaderEpoch, p.LastFetchedEpoch, p.NoSpace
		s.Resume(old)
		return old
	}
	if s.parts == nil {
		s.parts = make(map[PartitionKey]*SessionPartition)
	}
	n := new(p)                      // With &p, an update would allocate too.
	n.Topic = strings.Clone(p.Topic) // The caller's string may alias a request buffer that is reused.
	n.highWater, n.sentLogStart, n.sentEnd = -1, -1, -1
	s.parts[n.PartitionKey] = n
	s.linkWithLastTurn(n)
	return n
}

// Forget removes a partition from the session. It returns the removed entry, or nil.
func (s *Session) Forget(k PartitionKey) *SessionPartition {
	p := s.parts[k]
	if p != nil {
		s.Resume(p)
		delete(s.parts, k)
		s.unlink(p)
	}
	return p
}

// Suspend keeps a partition in the session but out of the list that First and Next walk, until Resume or Put.
func (s *Session) Suspend(p *SessionPartition) {
	s.unlink(p)
	p.suspended = true
}

// Resume puts a partition back into the list, and reports whether it was suspended.
func (s *Session) Resume(p *SessionPartition) bool {
	if !p.suspended {
		return false
	}
	p.suspended, p.idleResponses, s.unordered = false, 0, true
	s.link(p)
	return true
}

// IdleResponses is the number of consecutive responses that did not hold the partition.
func (p *SessionPartition) IdleResponses() int32 { return p.idleResponses }

// LastSent returns the offsets of the last response that held the partition, or -1.
func (p *SessionPartition) LastSent() (highWatermark, logStart batch.Offset) {
	return p.highWater, p.sentLogStart
}

// SentEnd returns where a pipelined request continues to read.
func (p *SessionPartition) SentEnd() batch.Offset { return max(p.FetchOffset, p.sentEnd) }

// PartitionAnswer is the result of reading a partition.
type PartitionAnswer struct {
	HighWatermark, LogStart batch.Offset
	Data, Failed            bool
	MustSend                bool // a preferred replica, or a log start that the follower lacks, must be sent
	Pipelined               bool
	Next                    batch.Offset // of a pipelined answer's Span
}

// RecordAnswer reports whether an incremental response must hold the partition, and remembers the offsets
// that it then sends. A partition that returned data moves to the end of the list, so that each gets its
// turn. A caller that walks the list must therefore call Next before RecordAnswer, and stop after Len
// partitions.
func (s *Session) RecordAnswer(p *SessionPartition, a PartitionAnswer) bool {
	include := a.Data || a.Failed || a.MustSend || a.HighWatermark != p.highWater || a.LogStart != p.sentLogStart
	p.highWater, p.sentLogStart = a.HighWatermark, a.LogStart
	p.sentEnd = -1
	if a.Pipelined {
		p.sentEnd = a.Next
	}
	p.idleResponses++
	if include {
		p.idleResponses = 0
	}
	if a.Failed {
		p.highWater = -1 // This forces the next answer to be sent.
	}
	if a.Data {
		s.unlink(p)
		s.linkWithLastTurn(p)
	}
	return include
}

func (s *Session) linkWithLastTurn(p *SessionPartition) {
	s.lastTurn++
	p.turn = s.lastTurn
	s.link(p)
}

func (s *Session) link(p *SessionPartition) {
	p.prev, p.next = s.last, nil
	if s.last != nil {
		s.last.next = p
	} else {
		s.first = p
	}
	s.last = p
}

func (s *Session) unlink(p *SessionPartition) {
	if p.prev != nil {
		p.prev.next = p.next
	} else {
		s.first = p.next
	}
	if p.next != nil {
		p.next.prev = p.prev
	} else {
		s.last = p.prev
	}
	p.prev, p.next = nil, nil
}

// NextSessionEpoch is the epoch of the request after one of epoch e.
func NextSessionEpoch(e int32) int32 {
	if e == math.MaxInt32 {
		return 1
	}
	return e + 1
}
