package ztree

import (
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/jute"
)

// Sessions tracks when each session expires and what owns it, on a leader or a standalone server. All times
// are in ms, from any monotonic clock. Expiry times are rounded up to buckets of one tick, so a session
// expires at most one tick after its timeout.
//
// A session is in one of three states:
//
//   - Alive: it is in the bucket of its expiry time. Touch moves it to a later bucket.
//   - Due: its timeout has passed, and TakeDue has taken it out of its bucket. Touch or Postpone makes it
//     alive again.
//   - Closing: MarkClosing was called, and its requests fail. Remove forgets it once its closeSession is
//     applied.
type Sessions struct {
	tick    int64
	nextID  SessionID
	byID    map[SessionID]*session
	buckets orderedMap[int64, map[SessionID]struct{}]
}

type session struct {
	timeout int32
	closing bool
	owner   Owner
	bucket  int64 // The expiry time, or 0 if the session is in no bucket.

	postponeCount int // The number of calls of Postpone since the last Touch.
}

// NewSessions returns an empty table. The session ids that it allocates have the parameter server as their
// top byte, and their other bits start from a value derived from now. tick is the length of a bucket in ms.
func NewSessions(server uint8, now, tick int64) *Sessions {
	first := int64(uint64(now)<<24>>8) | int64(server)<<56
	if first == math.MinInt64 {
		first++ // As an ephemeralOwner, that value would mark a container.
	}
	return &Sessions{
		tick: max(1, tick), nextID: SessionID(first), byID: map[SessionID]*session{},
		buckets: newOrderedMap[int64, map[SessionID]struct{}](),
	}
}

// NextID allocates a session id.
func (s *Sessions) NextID() SessionID {
	id := s.nextID
	s.nextID++
	return id
}

// Len returns the number of sessions in the table.
func (s *Sessions) Len() int { return len(s.byID) }

// Has reports whether a session is in the table.
func (s *Sessions) Has(id SessionID) bool { return s.byID[id] != nil }

// Add adds a session and touches it. owner is 0 for a session that was restored from the tree. If the session
// is already in the table, an owner of 0 leaves its owner unchanged.
func (s *Sessions) Add(id SessionID, timeout int32, owner Owner, now int64) {
	sess := s.byID[id]
	if sess == nil {
		sess = &session{}
		s.byID[id] = sess
	}
	sess.timeout = timeout
	if owner != 0 {
		sess.owner = owner
	}
	s.Touch(id, now)
}

// Touch restarts a session's timeout at now. It returns false if the session is unknown or closing.
func (s *Sessions) Touch(id SessionID, now int64) bool {
	sess := s.byID[id]
	if sess == nil || sess.closing {
		return false
	}
	sess.postponeCount = 0
	s.scheduleAfter(id, sess, now+int64(sess.timeout))
	return true
}

// Postpone delays the expiry of a due session until the next tick. The driver uses it when the session's
// owner is a learner that has stalled, and so cannot report the client's activity. It returns false, and does
// nothing, if the session has already been postponed limit times since the last Touch.
func (s *Sessions) Postpone(id SessionID, now int64, limit int) bool {
	sess := s.byID[id]
	if sess.postponeCount >= limit {
		return false
	}
	sess.postponeCount++
	s.scheduleAfter(id, sess, now)
	return true
}

// scheduleAfter moves a session to the first bucket after a time, unless it is in a later one.
func (s *Sessions) scheduleAfter(id SessionID, sess *session, at int64) {
	due := (at/s.tick + 1) * s.tick
	if due <= sess.bucket {
		return
	}
	s.unschedule(id, sess)
	sess.bucket = due
	b, ok := s.buckets.Get(due)
	if !ok {
		b = map[SessionID]struct{}{}
		s.buckets.Set(due, b)
	}
	b[id] = struct{}{}
}

func (s *Sessions) unschedule(id SessionID, sess *session) {
	if b, ok := s.buckets.Get(sess.bucket); ok {
		delete(b, id)
		if len(b) == 0 {
			s.buckets.Delete(sess.bucket)
		}
	}
	sess.bucket = 0
}

// SetOwner moves a session to a new owner when its client reconnects, and applies the newly negotiated
// timeout. It returns false if the session is unknown or closing.
func (s *Sessions) SetOwner(id SessionID, timeout int32, owner Owner, now int64) bool {
	sess := s.byID[id]
	if sess == nil || sess.closing {
		return false
	}
	sess.timeout, sess.owner = timeout, owner
	s.unschedule(id, sess) // The new timeout may be shorter.
	return s.Touch(id, now)
}

// OwnerOf returns the owner of a session, or 0 if that is not known.
func (s *Sessions) OwnerOf(id SessionID) Owner {
	if sess := s.byID[id]; sess != nil {
		return sess.owner
	}
	return 0
}

// CheckOrAssignOwner verifies the session of a request, and returns OK, SessionExpired or SessionMoved. A
// session without an owner is assigned to the first owner that it is checked for.
func (s *Sessions) CheckOrAssignOwner(id SessionID, owner Owner) jute.Code {
	sess := s.byID[id]
	switch {
	case sess == nil || sess.closing:
		return jute.SessionExpired
	case sess.owner == 0:
		sess.owner = owner
	case sess.owner != owner:
		return jute.SessionMoved
	}
	return jute.OK
}

// MarkClosing marks a session as closing. Its requests fail from then on.
func (s *Sessions) MarkClosing(id SessionID) {
	if sess := s.byID[id]; sess != nil {
		s.unschedule(id, sess)
		sess.closing = true
	}
}

// Remove forgets a session after its closeSession was applied.
func (s *Sessions) Remove(id SessionID) {
	if sess := s.byID[id]; sess != nil {
		s.unschedule(id, sess)
		delete(s.byID, id)
	}
}

// TakeDue removes the sessions whose timeout has passed from their buckets, and returns them sorted by id.
// For each, the driver either closes the session, with MarkClosing and a closeSession request, or calls Touch
// with the time of the session's last activity, or calls Postpone. So the driver need not call Touch for
// every request.
func (s *Sessions) TakeDue(now int64) []SessionID {
	var out []SessionID
	for {
		at, b, ok := s.buckets.Min()
		if !ok || at > now {
			break
		}
		for id := range b {
			s.byID[id].bucket = 0
			out = append(out, id)
		}
		s.buckets.Delete(at)
	}
	slices.Sort(out)
	return out
}

// IsDue reports whether TakeDue has returned a session, and the session has been neither given a new expiry
// time nor closed since.
func (s *Sessions) IsDue(id SessionID) bool {
	sess := s.byID[id]
	return sess != nil && !sess.closing && sess.bucket == 0
}

// Deadline returns the time at which the next session becomes due, if there is one.
func (s *Sessions) Deadline() (int64, bool) {
	at, _, ok := s.buckets.Min()
	return at, ok
}

// VisitBuckets visits each bucket with its expiry time and its sessions. The four-letter command "dump" uses
// it.
func (s *Sessions) VisitBuckets(visit func(at int64, ids []SessionID)) {
	s.buckets.Scan(func(at int64, b map[SessionID]struct{}) bool {
		ids := make([]SessionID, 0, len(b))
		for id := range b {
			ids = append(ids, id)
		}
		slices.Sort(ids)
		visit(at, ids)
		return true
	})
}

// SessionPassword returns the password with which a client resumes a session: 16 bytes from java.util.Random,
// seeded with the session id. The password is therefore no secret. ZooKeeper's protocol requires it to be
// computable from the id, because every server of an ensemble must know the passwords that the other servers
// have issued.
func SessionPassword(id SessionID) (out [16]byte) {
	const mask = 1<<48 - 1
	seed := (uint64(id) ^ 0xB3415C00 ^ 0x5DEECE66D) & mask
	for i := 0; i < len(out); i += 4 {
		seed = (seed*0x5DEECE66D + 0xB) & mask
		word := uint32(seed >> 16)
		out[i], out[i+1], out[i+2], out[i+3] = byte(word), byte(word>>8), byte(word>>16), byte(word>>24)
	}
	return out
}
