package main

import "container/list"

// maxSessions bounds the session table. Every member must use the same value.
const maxSessions = 10_000

// session is what makes a retried set apply once (section 6.3 of Ongaro's dissertation). Its ID is the log
// index that opened it. A set of an evicted session is refused, because it may be a duplicate.
type session struct {
	ID       uint64
	Sequence uint64 // of the latest set that was applied
}

// sessionTable evicts the least recently used session. Use is in log order, so all members evict alike.
type sessionTable struct {
	byID  map[uint64]*list.Element
	byAge list.List // of *session, least recently used first
}

func newSessionTable(sessions []session) *sessionTable {
	t := &sessionTable{byID: map[uint64]*list.Element{}}
	for _, s := range sessions {
		t.add(s)
	}
	return t
}

func (t *sessionTable) add(s session) (evicted *session) {
	t.byID[s.ID] = t.byAge.PushBack(&s)
	if len(t.byID) > maxSessions {
		evicted = t.byAge.Remove(t.byAge.Front()).(*session)
		delete(t.byID, evicted.ID)
	}
	return evicted
}

// use returns nil for an unknown session.
func (t *sessionTable) use(id uint64) *session {
	e := t.byID[id]
	if e == nil {
		return nil
	}
	t.byAge.MoveToBack(e)
	return e.Value.(*session)
}

func (t *sessionTable) all() (sessions []session) {
	for e := t.byAge.Front(); e != nil; e = e.Next() {
		sessions = append(sessions, *e.Value.(*session))
	}
	return sessions
}
