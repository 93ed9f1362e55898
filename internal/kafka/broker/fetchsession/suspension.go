package fetchsession

import (
	"strings"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/kafka/waiting"
)

// Reader holds everything that decides the answer for a partition, apart from the partition's own state and
// the fetch position. It can differ between the requests of a session, because any client that knows a
// session's id can use the session.
type Reader struct {
	ReplicaID     int32
	Version       int16
	ReadCommitted bool
	Rack          string
	// Permissions is a comparable value that changes whenever the client's permissions may have changed.
	Permissions any
	// OfflineDirs is the number of failed log directories, so a further failure resumes all partitions. The
	// partitions of a failed directory also notify their watches, but that needs the partition's mutex, which an
	// append may hold for as long as the disk hangs.
	OfflineDirs int64
}

// Suspensions tracks the partitions that a session has suspended, which means that its fetches skip them.
// Each suspended partition has a watch, and adds that watch to Changes when its state changes. Apart from
// Changes, only the request that holds the session may use a Suspensions.
type Suspensions struct {
	Changes waiting.ChangeQueue
	// Topic is the topic of any one partition that was suspended for the current reader, or empty if none was.
	// The broker runs an ACL check on it for each fetch, and ignores the result: checking any topic replaces the
	// connection's cache of grants if the ACLs or the principal have changed, which changes Reader.Permissions.
	Topic string

	session *replica.Session
	reader  Reader
	drained []*waiting.Watch // reused by ResumeChanged
}

// SuspensionsOf returns the Suspensions of a session, which it creates on first use.
func SuspensionsOf(session *replica.Session) *Suspensions {
	s, ok := session.Attachment.(*Suspensions)
	if !ok {
		s = &Suspensions{session: session}
		session.Attachment = s
	}
	return s
}

// SetReader resumes all partitions if r differs from the reader of the previous request.
func (s *Suspensions) SetReader(r Reader) {
	if r == s.reader {
		return
	}
	r.Rack = strings.Clone(r.Rack) // The caller's string may alias a buffer that is reused.
	s.reader, s.Topic = r, ""
	for p := range s.session.All() {
		CancelWatch(p)
		s.session.Resume(p)
	}
}

// Watch returns the watch of a partition of the session. It is allocated once, and used for each suspension.
func (s *Suspensions) Watch(p *replica.SessionPartition) *waiting.Watch {
	w, ok := p.Attachment.(*waiting.Watch)
	if !ok {
		w = &waiting.Watch{Entry: p, Queue: &s.Changes}
		p.Attachment = w
	}
	return w
}

// ResumeChanged resumes the suspended partitions that have changed, and passes each to resumed unless that is
// nil.
func (s *Suspensions) ResumeChanged(resumed func(*replica.SessionPartition)) {
	s.drained = s.Changes.Drain(s.drained[:0])
	for _, w := range s.drained {
		w.Cancel()
		if s.session.Resume(w.Entry) && resumed != nil {
			resumed(w.Entry)
		}
	}
	clear(s.drained)
}

// CancelWatch must be called for a partition that a request has updated or removed. p may be nil.
func CancelWatch(p *replica.SessionPartition) {
	if p == nil {
		return
	}
	if w, ok := p.Attachment.(*waiting.Watch); ok {
		w.Cancel()
	}
}
