//go:build linux

package main

import (
	"context"
	"errors"
	"os"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

const metadataFolder = "__cluster_metadata-0"

// upsets counts what has happened to a cluster since it was formatted.
type upsets struct {
	elections, fenced, shrinks int

	isrSizes map[partitionID]int
}

type partitionID struct {
	topic record.UUID
	index int32
}

// countUpsets reads the active controller's metadata log, since polling would miss short events.
func (c *cluster) countUpsets(ctx context.Context) (*upsets, error) {
	restore := c.withoutDelays() // They may keep the nodes from electing a controller.
	defer restore()
	id, epoch, err := c.activeController(ctx)
	if err != nil {
		return nil, err
	}
	u := &upsets{elections: int(epoch), isrSizes: map[partitionID]int{}}
	segments, err := c.nodes[id].PartitionFiles(metadataFolder, ".log")
	for _, path := range segments {
		data, errRead := os.ReadFile(path)
		err = errors.Join(err, errRead, u.addSegment(data))
	}
	return u, err
}

// addSegment stops at the first incomplete batch, because the node is still writing.
func (u *upsets) addSegment(data []byte) (failure error) {
	for v, rest, err := batch.Next(data); err == nil && batch.Verify(v) == nil; v, rest, err = batch.Next(rest) {
		if !v.Control() {
			failure = errors.Join(failure, u.addBatch(v))
		}
	}
	return failure
}

func (u *upsets) addBatch(v batch.View) error {
	records, err := v.Records(new(batch.Decompressor))
	if err != nil {
		return err
	}
	defer records.Close()
	var r batch.Record
	for records.Next(&r) {
		m, _, err := record.DecodeMetadata(r.Value)
		if err != nil {
			return err
		}
		u.add(m)
	}
	return records.Err()
}

func (u *upsets) add(m record.Metadata) {
	switch m := m.(type) {
	case *record.FenceBroker:
		u.fenced++
	case *record.BrokerRegistrationChange:
		if m.Fenced > 0 {
			u.fenced++
		}
	case *record.Partition:
		u.isrSizes[partitionID{m.TopicID, m.PartitionID}] = len(m.ISR)
	case *record.PartitionChange:
		if m.ISR == nil { // unchanged
			return
		}
		id := partitionID{m.TopicID, m.PartitionID}
		if len(m.ISR) < u.isrSizes[id] {
			u.shrinks++
		}
		u.isrSizes[id] = len(m.ISR)
	default:
	}
}
