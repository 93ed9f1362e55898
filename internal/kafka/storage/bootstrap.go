package storage

import (
	"fmt"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

const (
	metadataFolderName = "__cluster_metadata-0"
	bootstrapSnapshot  = "00000000000000000000-0000000000.checkpoint"
	snapshotName       = "%020d-%010d.checkpoint" // end offset and epoch
	// snapshotBatchBytes keeps batches far below the 8 MiB that readers of a snapshot accept.
	snapshotBatchBytes = 1 << 20
)

// encodeSnapshot encodes a snapshot of the plan's records, between a header and a footer. For a dynamic
// quorum, the header's batch also has kraft.version, and the voters if they are known.
func (p *formatPlan) encodeSnapshot(nowMs int64) ([]byte, error) {
	header := []batch.Record{controlRecord(record.ControlSnapshotHeader, record.EncodeSnapshotHeader(nowMs))}
	if p.dynamic {
		header = append(header, controlRecord(record.ControlKRaftVersion, record.EncodeKRaftVersion(1)))
	}
	if len(p.voters) > 0 {
		header = append(header, controlRecord(record.ControlKRaftVoters, record.EncodeKRaftVoters(p.voters)))
	}
	batches, size := [][]batch.Record{header}, snapshotBatchBytes
	for _, r := range p.records {
		if size >= snapshotBatchBytes {
			batches, size = append(batches, nil), 0
		}
		batches[len(batches)-1], size = append(batches[len(batches)-1], batch.Record{Value: r}), size+len(r)
	}
	footer := []batch.Record{controlRecord(record.ControlSnapshotFooter, record.EncodeSnapshotFooter())}
	var out []byte
	next := batch.Offset(0)
	for _, part := range append(batches, footer) {
		m := batch.MetaWithoutProducer(next, batch.Epoch(p.epoch), nowMs)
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

func controlRecord(t record.ControlType, value []byte) batch.Record {
	return batch.Record{Key: record.ControlKey(t), Value: value}
}

// writeSnapshot atomically writes a snapshot into a metadata log's folder.
func writeSnapshot(fsys vfs.FS, dir, file string, content []byte) error {
	if err := MakeDirectory(fsys, dir); err != nil {
		return err
	}
	name := filepath.Join(dir, file)
	part := name + ".part"
	if err := vfs.WriteInPlace(fsys, part, content, true); err != nil {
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
