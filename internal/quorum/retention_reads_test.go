package quorum

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// countedSnapshot is a Store with one snapshot, and that snapshot's file.
type countedSnapshot struct {
	Store
	content   bytes.Buffer
	bytesRead int
}

func (s *countedSnapshot) OpenSnapshot(kraft.SnapshotID) (SnapshotFile, error) { return s, nil }
func (s *countedSnapshot) Size() int64                                         { return int64(s.content.Len()) }
func (s *countedSnapshot) Close() error                                        { return nil }

func (s *countedSnapshot) ReadAt(b []byte, pos int64) (int, error) {
	n, err := bytes.NewReader(s.content.Bytes()).ReadAt(b, pos)
	s.bytesRead += n
	return n, err
}

func TestRetentionDoesNotReadASnapshotAtEachCheck(t *testing.T) {
	now, store := time.Now(), new(countedSnapshot)
	ids := []kraft.SnapshotID{{Offset: 1, Epoch: 1}, {Offset: 2, Epoch: 1}}
	header := snapshotHeader{id: ids[0], lastAppendTime: now.UnixMilli()}
	records := slices.Repeat([][]byte{make([]byte, 1000)}, 10_000)
	if err := writeSnapshot(&store.content, header, now.UnixMilli(), slices.Values(records)); err != nil {
		t.Fatal(err)
	}
	e := &Engine{cfg: EngineConfig{RetentionBytes: -1, Retention: time.Hour}, store: store, now: now}
	for check, allowed := range []int{store.content.Len() / 4, 0} {
		store.bytesRead = 0
		if e.oldestSnapshotExpired(ids) {
			t.Error("a new snapshot has expired")
		}
		if store.bytesRead > allowed {
			t.Errorf("check %d read %d bytes on the loop", check, store.bytesRead)
		}
	}
}
