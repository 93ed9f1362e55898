package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// pebbleDB is emptied at every start, and rebuilt from the Raft snapshot and log. So it runs without its own
// write-ahead log, and the sessions stay in memory.
type pebbleDB struct{ db *pebble.DB }

func openPebbleStore(dir string) (*store, error) {
	db, err := pebble.Open(dir, &pebble.Options{DisableWAL: true})
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", dir, err)
	}
	s := &store{db: pebbleDB{db}}
	if err := s.reset(nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

func (p pebbleDB) get(key []byte) ([]byte, error) {
	value, closer, err := p.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, errNotFound
	}
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return slices.Clone(value), nil
}

func (p pebbleDB) set(key, value []byte) error { return p.db.Set(key, value, pebble.NoSync) }

func (pebbleDB) saveSession(session) error { return nil }

func (pebbleDB) deleteSession(uint64) error { return nil }

func (p pebbleDB) clear() error {
	return p.db.DeleteRange([]byte{keyPrefix}, []byte{keyPrefix + 1}, pebble.NoSync)
}

func (p pebbleDB) capture() scanFunc {
	keys, err := p.db.NewIter(nil) // An iterator does not see later writes.
	return func(visit func(pair) error) error {
		if err != nil {
			return err
		}
		for keys.First(); keys.Valid() && err == nil; keys.Next() {
			err = visit(pair{keys.Key(), keys.Value()})
		}
		return errors.Join(err, keys.Close())
	}
}

func (p pebbleDB) close() error { return p.db.Close() }
