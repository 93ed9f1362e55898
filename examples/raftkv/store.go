package main

import (
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"
	"slices"
	"strconv"
	"sync/atomic"
)

// The first byte of a command.
const (
	opOpenSession = 'o' // The result is the session's ID.
	opSet         = 's' // The result is empty, or says why the set was refused.
)

// setHeader starts a set command. The key and the value follow.
type setHeader struct {
	Op                byte
	Session, Sequence uint64
	KeyLength         uint32
}

func encodeSet(session, sequence uint64, key string, value []byte) []byte {
	// A struct of fixed size always encodes.
	header, _ := binary.Append(nil, binary.BigEndian, setHeader{opSet, session, sequence, uint32(len(key))})
	return slices.Concat(header, []byte(key), value)
}

// keyPrefix puts all keys into one range, which a single tombstone can delete.
const keyPrefix = 'k'

func storedKey(key []byte) []byte { return append([]byte{keyPrefix}, key...) }

// database is where a store keeps its data: see pebble.go and bolt.go.
type database interface {
	get(key []byte) ([]byte, error)
	set(key, value []byte) error
	saveSession(s session) error // as the most recently used one
	deleteSession(id uint64) error
	clear() error
	capture() scanFunc
	close() error
}

// scanFunc visits the pairs as they were when they were captured. It must be called exactly once.
type scanFunc func(visit func(pair) error) error

// store is the raft.StateMachine.
type store struct {
	db       database
	sessions *sessionTable

	applies, restores atomic.Int64 // the calls since the process started
}

func (s *store) reset(sessions []session) error {
	s.sessions = newSessionTable(sessions)
	if err := s.db.clear(); err != nil {
		return err
	}
	for _, session := range sessions {
		if err := s.db.saveSession(session); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) get(key string) ([]byte, error) { return s.db.get(storedKey([]byte(key))) }

func (s *store) openSession(id uint64) error {
	if evicted := s.sessions.add(session{ID: id}); evicted != nil {
		if err := s.db.deleteSession(evicted.ID); err != nil {
			return err
		}
	}
	return s.db.saveSession(session{ID: id})
}

func (s *store) Apply(index uint64, command []byte) ([]byte, error) {
	s.applies.Add(1)
	if len(command) == 1 && command[0] == opOpenSession {
		return strconv.AppendUint(nil, index, 10), s.openSession(index)
	}
	var h setHeader
	n, _ := binary.Decode(command, binary.BigEndian, &h) // A short command leaves h zero.
	body := command[n:]
	if h.Op != opSet || h.KeyLength > uint32(len(body)) {
		return []byte("malformed command"), nil
	}
	session := s.sessions.use(h.Session)
	switch {
	case session == nil:
		return []byte("the session has expired; an earlier attempt may have set the key"), nil
	case h.Sequence > session.Sequence:
		session.Sequence = h.Sequence
		if err := s.db.set(storedKey(body[:h.KeyLength]), body[h.KeyLength:]); err != nil {
			return nil, err
		}
	}
	return nil, s.db.saveSession(*session)
}

// A snapshot is a gob stream: the sessions, and then one pair for each key.
type pair struct{ Key, Value []byte }

func (s *store) Snapshot() func(io.Writer) error {
	sessions := s.sessions.all()
	scan := s.db.capture()
	return func(w io.Writer) error {
		out := gob.NewEncoder(w)
		err := out.Encode(sessions)
		return errors.Join(err, scan(func(p pair) error { return out.Encode(p) }))
	}
}

func (s *store) Restore(r io.Reader) error {
	s.restores.Add(1)
	in := gob.NewDecoder(r)
	var sessions []session
	if err := in.Decode(&sessions); err != nil {
		return err
	}
	if err := s.reset(sessions); err != nil {
		return err
	}
	for {
		var p pair
		if err := in.Decode(&p); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.db.set(p.Key, p.Value); err != nil {
			return err
		}
	}
}
