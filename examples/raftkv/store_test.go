package main

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newStore(t *testing.T) *store {
	s, err := openPebbleStore(t.TempDir())
	must(t, err)
	t.Cleanup(func() { must(t, s.db.close()) })
	return s
}

func apply(t *testing.T, s *store, index uint64, command []byte) string {
	result, err := s.Apply(index, command)
	must(t, err)
	return string(result)
}

func TestRetriedSetIsAppliedOnceAcrossASnapshot(t *testing.T) {
	a, b := newStore(t), newStore(t)
	apply(t, b, 1, []byte{opOpenSession})
	apply(t, b, 2, encodeSet(1, 1, "replaced", nil))

	apply(t, a, 1, []byte{opOpenSession})
	apply(t, a, 2, []byte{opOpenSession})
	retried := encodeSet(2, 1, "k", []byte("old"))
	apply(t, a, 3, retried)
	apply(t, a, 4, encodeSet(1, 1, "k", []byte("new")))
	write := a.Snapshot()
	apply(t, a, 5, encodeSet(1, 2, "k", []byte("after the snapshot")))
	var file bytes.Buffer
	must(t, write(&file))
	must(t, b.Restore(&file))

	if refusal := apply(t, b, 5, retried); refusal != "" {
		t.Error(refusal)
	}
	if value, err := b.get("k"); string(value) != "new" {
		t.Errorf("got %q, %v; want new", value, err)
	}
	if _, err := b.get("replaced"); !errors.Is(err, errNotFound) {
		t.Errorf("a key survived Restore: %v", err)
	}
}

func TestLeastRecentlyUsedSessionExpires(t *testing.T) {
	s := newStore(t)
	for id := range uint64(maxSessions) {
		apply(t, s, id, []byte{opOpenSession})
	}
	apply(t, s, maxSessions, encodeSet(0, 1, "k", nil))
	apply(t, s, maxSessions+1, []byte{opOpenSession})
	for id, want := range []bool{false, true, false} {
		got := apply(t, s, maxSessions+2, encodeSet(uint64(id), 2, "k", nil))
		if strings.Contains(got, "expired") != want {
			t.Errorf("session %d: %q", id, got)
		}
	}
}

func TestTruncatedCommandIsRefused(t *testing.T) {
	s, command := newStore(t), encodeSet(1, 1, "key", nil)
	for n := range command {
		if got := apply(t, s, 1, command[:n]); got != "malformed command" {
			t.Errorf("%d bytes: %q", n, got)
		}
	}
}

func TestBadCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"": "usage",
		"server -store=x localhost:0:1 localhost:0:1": "pebble or bbolt",
		"client localhost:1:1":                        "usage",
		"client localhost:1 k":                        "not host:port:id",
		"server localhost:1:1":                        "usage",
		"server localhost:1:1 localhost:2:2":          "not in the member list",
	} {
		err := run(t.Context(), strings.Fields(line), io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", line, err, want)
		}
	}
}
