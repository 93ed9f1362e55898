package quorum

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// storeWithSnapshot returns a store whose log holds offsets 0 to 4 of epoch 1, beside the given snapshot.
func storeWithSnapshot(t *testing.T, id kraft.SnapshotID, truncated bool) *diskStore {
	cfg := Config{Dir: "/data", FS: vfs.NewMem()}
	cfg.setDefaults()
	s, err := openDiskStore(&cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	for offset := range kraft.Offset(5) {
		data, errBuild := batch.Build(nil, batch.MetaWithoutProducer(offset, 1, 0), []batch.Record{{Value: []byte("v")}})
		err = errors.Join(err, errBuild, s.Append([]kraft.Batch{{Data: data}}))
	}
	var file bytes.Buffer
	err = errors.Join(err, writeSnapshot(&file, snapshotHeader{id: id}, 0, slices.Values([][]byte{{1}})))
	if truncated {
		file.Truncate(file.Len() - 1)
	}
	if err := errors.Join(err, vfs.WriteInPlace(cfg.FS, s.snapshotPath(id), file.Bytes(), true)); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestADamagedSnapshotDoesNotReplaceTheLog(t *testing.T) {
	s := storeWithSnapshot(t, kraft.SnapshotID{Offset: 9, Epoch: 1}, true)
	if _, err := s.Load(); !errors.Is(err, errBadSnapshot) || s.log.LocalStart() != 0 || s.log.EndOffset() != 5 {
		t.Fatalf("the log is %d to %d after: %v", s.log.LocalStart(), s.log.EndOffset(), err)
	}
}

// The node crashed between storing a leader's snapshot and dropping its own longer, divergent log.
func TestASnapshotOfALaterEpochReplacesTheLog(t *testing.T) {
	disk, err := storeWithSnapshot(t, kraft.SnapshotID{Offset: 3, Epoch: 2}, false).Load()
	if err != nil || disk.Log.Start != 3 || disk.Log.End != 3 {
		t.Fatalf("Load() = %+v, %v; want a log that starts and ends at 3", disk.Log, err)
	}
}

func TestAStalledDiskIsReportedAndDoesNotBlockClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaults(vfs.NewMem())
		q, err := Open(Config{NodeID: 1, Controller: true, Voters: []Voter{{ID: 1}}, Dir: "/d", FS: disk}, newListMachine())
		if err != nil || q.Start() != nil {
			t.Fatal("the quorum did not start", err)
		}
		resume := make(chan struct{})
		disk.Watch(func(int, vfstest.Op, string) { <-resume })
		_ = q.Submit(func(w Writer) { _, _ = w.Append([][]byte{{1}}) })
		synctest.Wait()
		if err := q.Close(t.Context()); err == nil || q.Stalled() < closeTimeout {
			t.Errorf("closed after a stall of %v: %v", q.Stalled(), err)
		}
		close(resume)
		<-q.Done()
		_ = q.store.Close()
	})
}

func TestTruncationInsideABatchIsRefused(t *testing.T) {
	s := storeWithSnapshot(t, kraft.SnapshotID{Offset: 1, Epoch: 1}, false)
	data, err := batch.Build(nil, batch.MetaWithoutProducer(5, 1, 0), []batch.Record{{}, {OffsetDelta: 1}})
	if err := errors.Join(err, s.Append([]kraft.Batch{{Data: data}})); err != nil {
		t.Fatal(err)
	}
	if err := s.Truncate(6); err == nil || s.log.EndOffset() != 7 {
		t.Errorf("inside the batch: the log ends at %d after: %v", s.log.EndOffset(), err)
	}
	if err := s.Truncate(5); err != nil || s.log.EndOffset() != 5 {
		t.Errorf("before the batch: the log ends at %d after: %v", s.log.EndOffset(), err)
	}
}

// A pipeline counts the whole range as sent, so a short read would stall its follower.
func TestAReadContinuesInTheNextSegment(t *testing.T) {
	s := storeWithSnapshot(t, kraft.SnapshotID{}, false)
	var size int
	for offset := kraft.Offset(5); offset < 8; offset++ {
		data, err := batch.Build(nil, batch.MetaWithoutProducer(offset, 1, 0), []batch.Record{{Value: []byte("v")}})
		if err := errors.Join(err, s.Roll(), s.Append([]kraft.Batch{{Data: data}})); err != nil {
			t.Fatal(err)
		}
		size = len(data)
	}
	for limit, batches := range map[int]int{1: 1, 2 * size: 2, 4*size - 1: 3, 100 * size: 4} {
		if raw, err := s.Read(3, 7, limit); err != nil || len(raw) != batches*size {
			t.Errorf("limit %d: got %d batches, want %d: %v", limit, len(raw)/size, batches, err)
		}
	}
}
