package main

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func openBoltAt(t *testing.T, path string) boltStore {
	s, err := openBoltStore(path)
	must(t, err)
	t.Cleanup(func() { must(t, s.db.close()) })
	return s
}

func newBoltStore(t *testing.T) boltStore { return openBoltAt(t, filepath.Join(t.TempDir(), "db")) }

func reopen(t *testing.T, s boltStore, wantPosition string) boltStore {
	path := s.bolt.db.Path()
	must(t, s.db.close())
	s = openBoltAt(t, path)
	if got, err := s.StoredPosition(); err != nil || string(got) != wantPosition {
		t.Fatalf("the position is %q, %v; want %q", got, err, wantPosition)
	}
	return s
}

func snapshotOf(t *testing.T, s *store) *bytes.Buffer {
	var out bytes.Buffer
	must(t, s.Snapshot()(&out))
	return &out
}

func TestBoltKeepsExactlyWhatWasCommitted(t *testing.T) {
	s := newBoltStore(t)
	for id := range uint64(maxSessions + 1) {
		apply(t, s.store, id, []byte{opOpenSession})
	}
	apply(t, s.store, 20_001, encodeSet(5, 1, "k", []byte("committed")))
	apply(t, s.store, 20_002, encodeSet(3, 1, "other", nil))
	apply(t, s.store, 20_003, encodeSet(5, 1, "k", []byte("a duplicate, which still uses its session")))
	must(t, s.Commit([]byte("first")))
	sessions := s.sessions.all()
	apply(t, s.store, 20_004, encodeSet(3, 2, "k", make([]byte, maxRestoreBytes)))

	s = reopen(t, s, "first")
	if value, err := s.get("k"); string(value) != "committed" {
		t.Errorf("got %.20q, %v", value, err)
	}
	if stored, err := s.bolt.loadSessions(); !slices.Equal(stored, sessions) {
		t.Errorf("the sessions or their order have changed: %v", err)
	}
}

func TestBoltIsEmptyAfterAnInterruptedRestore(t *testing.T) {
	source, s := newStore(t), newBoltStore(t)
	apply(t, source, 1, []byte{opOpenSession})
	for i := range uint64(3) {
		apply(t, source, i+2, encodeSet(1, i+1, fmt.Sprint(i), make([]byte, maxRestoreBytes/2)))
	}
	must(t, s.Commit([]byte("before")))
	must(t, s.Restore(snapshotOf(t, source)))
	s = reopen(t, s, "")
	if _, err := s.get("0"); !errors.Is(err, errNotFound) || len(s.sessions.all()) > 0 {
		t.Errorf("a part of the snapshot is left: %v", err)
	}
}

func TestStoresReadEachOthersSnapshots(t *testing.T) {
	long := strings.Repeat("x", 40_000)
	want := map[string]string{"": "a", "empty": "", long: "b", long + "y": "c", long[:maxPlainKey-1]: "d"}
	first, second, third := newStore(t), newBoltStore(t), newStore(t)
	apply(t, first, 1, []byte{opOpenSession})
	index := uint64(1)
	for key, value := range want {
		index++
		apply(t, first, index, encodeSet(1, index, key, []byte(value)))
	}
	must(t, second.Restore(snapshotOf(t, first)))
	must(t, second.Commit([]byte("restored")))
	second = reopen(t, second, "restored")
	must(t, third.Restore(snapshotOf(t, second.store)))
	for _, s := range []*store{second.store, third} {
		for key, value := range want {
			if got, err := s.get(key); err != nil || string(got) != value {
				t.Errorf("the key of %d bytes has %q, %v; want %q", len(key), got, err, value)
			}
		}
		if got := s.sessions.all(); !slices.Equal(got, first.sessions.all()) {
			t.Errorf("the sessions are %v", got)
		}
	}
}
