package sharepartition

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// recordReader looks up single records of a partition. Ascending offsets share one pass over each batch.
type recordReader struct {
	log    *partition.Partition
	logger *slog.Logger

	view    batch.View // the batch that was read last
	records batch.Reader
	current batch.Record
	valid   bool         // current is a record of view
	last    batch.Offset // of the previous read
}

// read returns copies of a record's key and value, or nil for both if the log no longer has it. Its only
// error is a retriable code, while remote storage has not delivered the record.
func (r *recordReader) read(offset batch.Offset) (key, value []byte, _ error) {
	if r.view == nil || r.view.LastOffset() < offset || offset < r.last {
		err := r.load(offset)
		if errors.Is(err, partition.ErrRemotePending) || errors.Is(err, partition.ErrRemote) {
			return nil, nil, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
		} else if err != nil {
			r.logger.Warn("cannot read a record that a share group rejected or could not deliver; its entry in the dead-letter topic will lack the key and value", "partition", r.log.String(),
				"offset", offset, "error", err)
		}
	}
	r.last = offset
	for r.valid && r.currentOffset() < offset {
		r.valid = r.records.Next(&r.current)
	}
	if !r.valid || r.currentOffset() > offset {
		return nil, nil, nil
	}
	return bytes.Clone(r.current.Key), bytes.Clone(r.current.Value), nil
}

func (r *recordReader) currentOffset() batch.Offset {
	return r.view.BaseOffset() + batch.Offset(r.current.OffsetDelta)
}

// load reads the batch that holds offset, or the next one. The record was delivered, so it is committed even
// if a new leader's high watermark is still below it.
func (r *recordReader) load(offset batch.Offset) error {
	r.close()
	raw, err := r.log.ReadLocal(offset, 0, nil)
	if err != nil && r.log.IsRemote(offset) {
		var s seglog.Slice
		s, _, err = r.log.ReadRemote(&partition.RemoteRead{From: offset, Bound: r.log.LEO(), MinOne: true})
		if err == nil {
			raw, err = s.AppendBatches(nil)
			s.Release()
		}
	}
	if err != nil || len(raw) == 0 {
		return err
	}
	if r.records, err = batch.View(raw).Records(r.log.Config().Codec.Ungated()); err != nil {
		return err
	}
	r.view, r.valid = raw, r.records.Next(&r.current)
	return r.records.Err()
}

func (r *recordReader) close() {
	r.records.Close()
	r.view, r.valid = nil, false
}
