package workload

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topic table is compacted. The record at an offset has the key offset%tableKeys, and the offset as its
// value.
const (
	table        = "table"
	tableKeys    = 700_000 // more than the cleaner's map holds under a limit of 128 MiB
	tableChunk   = 20_000
	segmentBytes = 4 << 20
)

func number(n int64) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }

func (r *run) fillTable(ctx context.Context) error {
	configs := map[string]*string{"segment.bytes": new(strconv.Itoa(segmentBytes))}
	if _, err := r.admin.CreateTopic(ctx, 1, 1, configs, table); err != nil {
		return err
	}
	records := make([]*kgo.Record, tableChunk)
	for offset := int64(0); offset < r.tableRecords; {
		for i := range records {
			records[i] = &kgo.Record{Topic: table, Key: number(offset % tableKeys), Value: number(offset)}
			offset++
		}
		if err := r.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	// The active segment is never compacted, so padding pushes the last records out of it.
	padding := recordsAt(table, 0, 0, 10, segmentBytes/8)
	for _, rec := range padding {
		rec.Key = []byte("padding")
	}
	return r.client.ProduceSync(ctx, padding...).FirstErr()
}

// compactTable turns compaction on, and waits until exactly the newest record of each key is left.
func (r *run) compactTable(ctx context.Context) error {
	policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
	altered, err := r.admin.AlterTopicConfigs(ctx, policy, table)
	if err != nil {
		return err
	}
	if err := altered[0].Err; err != nil {
		return err
	}
	next := r.tableRecords - tableKeys
	check := func(rec *kgo.Record) error {
		if rec.Offset < next || next == r.tableRecords {
			return errEnough
		}
		if !bytes.Equal(rec.Key, number(next%tableKeys)) || !bytes.Equal(rec.Value, number(next)) {
			return fmt.Errorf("expected the record of offset %d, got %x=%.8x", next, rec.Key, rec.Value)
		}
		next++
		return nil
	}
	for next < r.tableRecords {
		if err := errors.Join(pause(ctx, time.Second), r.consume(ctx, table, 0, 0, check)); err != nil {
			return err
		}
	}
	r.Logf("%d records are compacted to %d", r.tableRecords, tableKeys)
	return nil
}
