package fetcher

import (
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

const (
	// answerSlack is by how much an answer may exceed the long poll on a link that counts as working.
	answerSlack = 2 * time.Second
	// lastingFailure is how long fetches must fail before their link counts as broken. A leader's restart and
	// a lost fetch session cause shorter failures.
	lastingFailure = 10 * time.Second
)

// Link is what the fetches from one leader show. The zero value means that they show nothing yet.
type Link struct {
	Works   bool  // The leader has answered just now, and Failure is nil.
	Failure error // why the fetches keep failing
}

// linkState records the outcomes of one fetcher's requests.
type linkState struct {
	mu           sync.Mutex
	answeredAt   time.Time
	failure      error // the latest since answeredAt
	failingSince time.Time
}

func (s *linkState) onAnswer(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answeredAt, s.failure = now, nil
}

func (s *linkState) onFailure(now time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		s.failingSince = now
	}
	s.failure = err
}

// onIdle forgets a failure, because a fetcher that asks for nothing gets no answer that would end it.
func (s *linkState) onIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = nil
}

func (s *linkState) describe(now time.Time, longPoll time.Duration) Link {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != nil && now.Sub(s.failingSince) >= lastingFailure {
		return Link{Failure: s.failure}
	}
	return Link{Works: s.failure == nil && now.Sub(s.answeredAt) <= longPoll+answerSlack}
}

// Links describes the link to each leader that this broker follows. One failing fetcher makes it broken.
func (pool *Pool) Links() map[meta.NodeID]Link {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	links := map[meta.NodeID]Link{}
	for id, f := range pool.fetchers {
		link := f.link.describe(time.Now(), pool.cfg.MaxWait)
		isKnown := link.Works || link.Failure != nil
		if isKnown && !id.extra && links[id.leader].Failure == nil {
			links[id.leader] = link
		}
	}
	return links
}

// NoLeaderAnswers reports whether this broker follows some leaders, and none of them has answered just now.
func (pool *Pool) NoLeaderAnswers() bool {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, f := range pool.fetchers {
		if f.link.describe(time.Now(), pool.cfg.MaxWait).Works {
			return false
		}
	}
	return len(pool.fetchers) > 0
}
