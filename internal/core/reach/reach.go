// Package reach decides whether a server that has just started must still wait for its peers to reach it.
//
// A restarted pod has a new address, and each peer resolves its name to the old one until that peer's cache
// expires. The server's own connections work meanwhile, so it looks healthy, but nobody could follow it if it
// led. Only a peer can tell, so the server asks each one to call it back.
//
// The wait has a timeout, because a Service or a load balancer may route to the server only once it is ready.
//
// Clients are not asked, and a peer with several name servers may still get an old answer from another one.
package reach

import (
	"fmt"
	"time"
)

// Outcome is the result of asking one peer.
type Outcome uint8

// The outcomes.
const (
	Absent      Outcome = iota // It did not answer, and may be down.
	Silent                     // It did not answer, although the cluster counts it as alive.
	Unsupported                // It does not know the question, or does not let this server ask.
	Unreached                  // It has tried to call this server, and failed.
	Reached                    // It has called this server.
)

const (
	// SilenceLimit bounds the wait for a Silent peer. This server's own cache may hold an old address of it,
	// which Kubernetes' name servers keep for 30 s.
	SilenceLimit = 45 * time.Second
	// DissentLimit bounds the wait for some peers when another one has reached this server. The fault is then
	// likely theirs, and a rolling restart must be able to get to them.
	DissentLimit = 5 * time.Minute
)

// Answer is an Outcome with its cause, which is empty for Reached.
type Answer struct {
	Outcome Outcome
	Cause   string
}

// Survey holds the latest answer of each peer.
type Survey struct {
	timeout time.Duration
	answers map[int64]Answer
	missed  map[int64]bool // The peer did not answer in the latest round.
}

// NewSurvey returns a Survey without answers. The timeout bounds every wait, unless it is negative.
func NewSurvey(timeout time.Duration) *Survey {
	return &Survey{timeout: timeout, answers: map[int64]Answer{}, missed: map[int64]bool{}}
}

// Answer returns the answer that counts for a peer.
func (s *Survey) Answer(peer int64) Answer { return s.answers[peer] }

// Settled reports whether a peer need not be asked again.
func (s *Survey) Settled(peer int64) bool {
	outcome := s.answers[peer].Outcome
	return outcome == Reached || outcome == Unsupported
}

// Record takes a peer's answer. One lost call does not withdraw its report that it cannot reach this server.
func (s *Survey) Record(peer int64, a Answer) {
	unanswered := a.Outcome == Absent || a.Outcome == Silent
	keepsReport := unanswered && !s.missed[peer] && s.answers[peer].Outcome == Unreached
	s.missed[peer] = unanswered
	if !keepsReport {
		s.answers[peer] = a
	}
}

// Wait is a reason not to be ready.
type Wait struct {
	Peer int64
	Answer
}

func (w *Wait) Error() string {
	if w.Outcome == Silent {
		return fmt.Sprintf("cannot ask node %d whether it can reach this node: %s", w.Peer, w.Cause)
	}
	return fmt.Sprintf("node %d cannot reach this node yet: %s", w.Peer, w.Cause)
}

// Wait returns what the server must wait for after it has asked for the time elapsed, or nil. An Unreached
// peer comes before a Silent one.
func (s *Survey) Wait(peers []int64, elapsed time.Duration) *Wait {
	if s.timeout >= 0 && elapsed >= s.timeout {
		return nil
	}
	first := map[Outcome]*Wait{}
	for _, peer := range peers {
		if a := s.answers[peer]; first[a.Outcome] == nil {
			first[a.Outcome] = &Wait{peer, a}
		}
	}
	overruled := first[Reached] != nil && elapsed >= DissentLimit
	switch {
	case first[Unreached] != nil && !overruled:
		return first[Unreached]
	case elapsed < SilenceLimit:
		return first[Silent]
	}
	return nil
}
