package main

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/kalda/kalda/raft"
)

var (
	keysBucket     = []byte("keys")     // see encodePair
	sessionsBucket = []byte("sessions") // maps an ID to the session's sequence number and its rank by last use
	raftBucket     = []byte("raft")     // holds positionKey
	positionKey    = []byte("position")
)

const (
	// maxRestoreBytes bounds a transaction of Restore, because bbolt keeps a transaction in memory.
	maxRestoreBytes = 4 << 20
	// mapBytes is how large the file can grow before a write has to wait for a snapshot's read transaction.
	mapBytes = 256 << 20
	// maxPlainKey is the longest key that is stored as it is. bbolt refuses keys of over 32 KiB.
	maxPlainKey = 1024
)

// boltStore is a store that keeps its data between runs.
type boltStore struct {
	*store
	bolt *boltDB
}

var _ raft.DurableStateMachine = boltStore{}

func openBoltStore(path string) (boltStore, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return boltStore{}, err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, InitialMmapSize: mapBytes})
	if err != nil {
		return boltStore{}, fmt.Errorf("opening and locking %s: %w", path, err)
	}
	b := &boltDB{db: db}
	s := boltStore{&store{db: b}, b}
	if err := s.load(); err != nil {
		return boltStore{}, errors.Join(err, b.close())
	}
	return s, nil
}

func (s boltStore) load() error {
	position, err := s.StoredPosition()
	if err != nil {
		return err
	}
	if len(position) == 0 { // The file is new, or a crash has interrupted a Restore.
		if err := s.reset(nil); err != nil {
			return err
		}
		return s.Commit(nil)
	}
	sessions, err := s.bolt.loadSessions()
	s.sessions = newSessionTable(sessions)
	return err
}

func (s boltStore) StoredPosition() (position []byte, err error) {
	err = s.bolt.db.View(func(tx *bbolt.Tx) error {
		if bucket := tx.Bucket(raftBucket); bucket != nil {
			position = slices.Clone(bucket.Get(positionKey))
		}
		return nil
	})
	return position, err
}

func (s boltStore) Commit(position []byte) error {
	b := s.bolt
	if err := b.begin(); err != nil {
		return err
	}
	if err := b.tx.Bucket(raftBucket).Put(positionKey, position); err != nil {
		return err
	}
	b.restoring = false
	return b.commit()
}

// boltDB gathers all changes up to the next Commit in one transaction.
type boltDB struct {
	db        *bbolt.DB
	tx        *bbolt.Tx // nil if nothing has changed
	txBytes   int
	restoring bool // The position is erased, so the transaction may end at any point.
}

func (b *boltDB) begin() (err error) {
	if b.tx == nil {
		b.tx, err = b.db.Begin(true)
	}
	return err
}

func (b *boltDB) commit() error {
	err := b.tx.Commit()
	b.tx, b.txBytes = nil, 0
	return err
}

// encodePair replaces the tail of a long key by its hash. The value starts with the tail's length and the
// tail.
func encodePair(key, value []byte) (k, v []byte) {
	k = key[:min(len(key), maxPlainKey)]
	tail := key[len(k):]
	if len(tail) > 0 {
		hash := sha256.Sum256(tail)
		k = slices.Concat(k, hash[:])
	}
	return k, slices.Concat(binary.AppendUvarint(nil, uint64(len(tail))), tail, value)
}

func decodePair(k, v []byte) pair {
	length, n := binary.Uvarint(v)
	rest := v[n:]
	return pair{Key: slices.Concat(k[:min(len(k), maxPlainKey)], rest[:length]), Value: rest[length:]}
}

func (b *boltDB) get(key []byte) (value []byte, err error) {
	k, _ := encodePair(key, nil)
	err = b.db.View(func(tx *bbolt.Tx) error {
		v := tx.Bucket(keysBucket).Get(k)
		if v == nil {
			return errNotFound
		}
		value = slices.Clone(decodePair(k, v).Value)
		return nil
	})
	return value, err
}

func (b *boltDB) set(key, value []byte) error {
	if err := b.begin(); err != nil {
		return err
	}
	if err := b.tx.Bucket(keysBucket).Put(encodePair(key, value)); err != nil {
		return err
	}
	b.txBytes += len(key) + len(value)
	if b.restoring && b.txBytes >= maxRestoreBytes {
		return b.commit()
	}
	return nil
}

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func (b *boltDB) saveSession(s session) error {
	if err := b.begin(); err != nil {
		return err
	}
	bucket := b.tx.Bucket(sessionsBucket)
	rank, err := bucket.NextSequence()
	if err != nil {
		return err
	}
	return bucket.Put(encodeNumber(s.ID), slices.Concat(encodeNumber(s.Sequence), encodeNumber(rank)))
}

func (b *boltDB) deleteSession(id uint64) error {
	if err := b.begin(); err != nil {
		return err
	}
	return b.tx.Bucket(sessionsBucket).Delete(encodeNumber(id))
}

// loadSessions returns the least recently used session first.
func (b *boltDB) loadSessions() (sessions []session, err error) {
	byRank := map[uint64]session{}
	err = b.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(sessionsBucket).ForEach(func(k, v []byte) error {
			rank := binary.BigEndian.Uint64(v[8:])
			byRank[rank] = session{ID: binary.BigEndian.Uint64(k), Sequence: binary.BigEndian.Uint64(v)}
			return nil
		})
	})
	for _, rank := range slices.Sorted(maps.Keys(byRank)) {
		sessions = append(sessions, byRank[rank])
	}
	return sessions, err
}

func (b *boltDB) clear() error {
	if err := b.begin(); err != nil {
		return err
	}
	for _, name := range [][]byte{raftBucket, keysBucket, sessionsBucket} {
		if b.tx.Bucket(name) != nil {
			if err := b.tx.DeleteBucket(name); err != nil {
				return err
			}
		}
		if _, err := b.tx.CreateBucket(name); err != nil {
			return err
		}
	}
	b.restoring = true
	return nil
}

func (b *boltDB) capture() scanFunc {
	tx, err := b.db.Begin(false)
	return func(visit func(pair) error) error {
		if err != nil {
			return err
		}
		err = tx.Bucket(keysBucket).ForEach(func(k, v []byte) error { return visit(decodePair(k, v)) })
		return errors.Join(err, tx.Rollback())
	}
}

// close discards the changes that were not committed.
func (b *boltDB) close() (err error) {
	if b.tx != nil {
		err = b.tx.Rollback()
		b.tx = nil
	}
	return errors.Join(err, b.db.Close())
}
