package broker

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Cache holds a broker's fetch sessions. It makes replica.Sessions safe for concurrent use; the lock is held
// only for a map look-up or an eviction. Call Init first.
type sessions struct {
	mu       sync.Mutex
	sessions *replica.Sessions
	m        *Metrics
}

// Init prepares a cache for at most slots sessions, whose number it reports in size.
func (s *sessions) Init(cfg *Config) {
	var seed [8]byte
	_, _ = rand.Read(seed[:]) // never fails
	s.sessions = replica.NewSessions(max(cfg.FetchSessions, 0), binary.NativeEndian.Uint64(seed[:]))
	s.m = cfg.Metrics
}

// Begin returns the session that an incremental fetch continues. The caller holds it until End.
func (s *sessions) Begin(now time.Time, id, epoch int32, byID bool) (*replica.Session, kerr.Code) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions.Begin(now, id, epoch, byID)
}

// End releases a session that Begin or Create gave to a request.
func (s *sessions) End(session *replica.Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions.End(session)
	s.m.FetchSessions.Set(int64(s.sessions.Len()))
}

// Close removes a session at its client's request.
func (s *sessions) Close(id int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions.Close(id)
	s.m.FetchSessions.Set(int64(s.sessions.Len()))
}

// Create adds a session that a full fetch has filled, and reports false if there is no room. The caller holds
// the session until End.
func (s *sessions) Create(now time.Time, session *replica.Session, byID, follower bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.sessions.Create(now, session, byID, follower) {
		return false
	}
	s.sessions.Hold(session)
	s.m.FetchSessions.Set(int64(s.sessions.Len()))
	return true
}
