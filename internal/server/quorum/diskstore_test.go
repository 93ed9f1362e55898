package quorum

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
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
		data, errBuild := batch.Build(nil, batch.NoProducer(offset, 1, 0), []batch.Record{{Value: []byte("v")}})
		err = errors.Join(err, errBuild, s.Append([]kraft.Batch{{Data: data}}))
	}
	var file bytes.Buffer
	err = errors.Join(err, writeSnapshot(&file, snapshotHead{id: id}, 0, slices.Values([][]byte{{1}})))
	if truncated {
		file.Truncate(file.Len() - 1)
	}
	if err := errors.Join(err, vfs.WriteNew(cfg.FS, s.path(id), file.Bytes(), true)); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestADamagedSnapshotDoesNotReplaceTheLog(t *testing.T) {
	s := storeWithSnapshot(t, kraft.SnapshotID{Offset: 9, Epoch: 1}, true)
	if _, err := s.Load(); !errors.Is(err, errBadSnapshot) || s.log.StartOffset() != 0 || s.log.EndOffset() != 5 {
		t.Fatalf("the log is %d to %d after: %v", s.log.StartOffset(), s.log.EndOffset(), err)
	}
}

// The node crashed between storing a leader's snapshot and dropping its own longer, divergent log.
func TestASnapshotOfALaterEpochReplacesTheLog(t *testing.T) {
	disk, err := storeWithSnapshot(t, kraft.SnapshotID{Offset: 3, Epoch: 2}, false).Load()
	if err != nil || disk.Log.Start != 3 || disk.Log.End != 3 {
		t.Fatalf("%+v, %v", disk.Log, err)
	}
}
