package main

import (
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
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

// store is the raft.StateMachine. The Raft log and snapshots make it durable, so Pebble runs without its own
// write-ahead log, and is emptied and rebuilt at every start.
type store struct {
	db       *pebble.DB
	sessions *sessionTable
}

func openStore(dir string) (*store, error) {
	db, err := pebble.Open(dir, &pebble.Options{DisableWAL: true})
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", dir, err)
	}
	s := &store{db: db}
	if err := s.reset(nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

func (s *store) reset(sessions []session) error {
	s.sessions = newSessionTable(sessions)
	return s.db.DeleteRange([]byte{keyPrefix}, []byte{keyPrefix + 1}, pebble.NoSync)
}

func (s *store) get(key string) ([]byte, error) {
	value, closer, err := s.db.Get(storedKey([]byte(key)))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, errNotFound
	}
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return slices.Clone(value), nil
}

func (s *store) Apply(index uint64, command []byte) ([]byte, error) {
	if len(command) == 1 && command[0] == opOpenSession {
		s.sessions.add(session{ID: index})
		return strconv.AppendUint(nil, index, 10), nil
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
	case h.Sequence <= session.Sequence:
		return nil, nil
	}
	session.Sequence = h.Sequence
	return nil, s.db.Set(storedKey(body[:h.KeyLength]), body[h.KeyLength:], pebble.NoSync)
}

// A snapshot is a gob stream: the sessions, and then one pair for each key.
type pair struct{ Key, Value []byte }

func (s *store) Snapshot() func(io.Writer) error {
	sessions := s.sessions.all()
	keys, err := s.db.NewIter(nil) // An iterator does not see later writes.
	return func(w io.Writer) error {
		if err != nil {
			return err
		}
		out := gob.NewEncoder(w)
		err = out.Encode(sessions)
		for keys.First(); keys.Valid() && err == nil; keys.Next() {
			err = out.Encode(pair{keys.Key(), keys.Value()})
		}
		return errors.Join(err, keys.Close())
	}
}

func (s *store) Restore(r io.Reader) error {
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
		if err := s.db.Set(p.Key, p.Value, pebble.NoSync); err != nil {
			return err
		}
	}
}
