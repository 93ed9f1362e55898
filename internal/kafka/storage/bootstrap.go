package storage

import (
	"fmt"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

const (
	metadataDir       = "__cluster_metadata-0"
	bootstrapSnapshot = "00000000000000000000-0000000000.checkpoint"
	snapshotName      = "%020d-%010d.checkpoint" // end offset and epoch
	// snapshotBatchBytes keeps batches far below the 8 MiB that readers of a snapshot accept.
	snapshotBatchBytes = 1 << 20
)

// bootstrapBytes is the first snapshot: a header, the records, a footer. A dynamic quorum has its version in
// the header's batch, and its voters if they are known.
func (p *plan) bootstrapBytes(ms int64) ([]byte, error) {
	head := []batch.Record{control(record.ControlSnapshotHeader, record.EncodeSnapshotHeader(ms))}
	if p.dynamic {
		head = append(head, control(record.ControlKRaftVersion, record.EncodeKRaftVersion(1)))
	}
	if len(p.voters) > 0 {
		head = append(head, control(record.ControlKRaftVoters, record.EncodeKRaftVoters(p.voters)))
	}
	parts, size := [][]batch.Record{head}, snapshotBatchBytes
	for _, r := range p.records {
		if size >= snapshotBatchBytes {
			parts, size = append(parts, nil), 0
		}
		parts[len(parts)-1], size = append(parts[len(parts)-1], batch.Record{Value: r}), size+len(r)
	}
	foot := []batch.Record{control(record.ControlSnapshotFooter, record.EncodeSnapshotFooter())}
	var out []byte
	next := batch.Offset(0)
	for _, part := range append(parts, foot) {
		m := batch.NoProducer(next, batch.Epoch(p.epoch), ms)
		m.Control = part[0].Key != nil
		for i := range part {
			part[i].OffsetDelta = int32(i)
		}
		var err error
		if out, err = batch.Build(out, m, part); err != nil {
			return nil, err
		}
		next += batch.Offset(len(part))
	}
	return out, nil
}

func control(t record.ControlType, value []byte) batch.Record {
	return batch.Record{Key: record.ControlKey(t), Value: value}
}

// writeSnapshot puts a snapshot into a metadata log's folder, whole or not at all.
func writeSnapshot(fsys vfs.FS, dir, file string, content []byte) error {
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	name := filepath.Join(dir, file)
	part := name + ".part"
	if err := vfs.WriteNew(fsys, part, content, true); err != nil {
		return fmt.Errorf("write %s: %w", part, err)
	}
	if err := fsys.Chmod(part, 0o400); err != nil {
		return err
	}
	if err := fsys.Rename(part, name); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
