package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	transactionalBatch = 0x10

	// Positions in a batch at which the length, the checksum and what each of them covers begin.
	lengthAt, afterLength, checksumAt, afterChecksum = 8, 12, 17, 21
)

// newBatch returns a batch of one record. Its value is unique, so both servers refuse it if its sequence is
// older than the batches that they remember.
func newBatch(producer int64, epoch int16, sequence int32) kmsg.RecordBatch {
	now := time.Now().UnixMilli()
	record := kmsg.Record{Key: []byte("k"), Value: fmt.Append(nil, time.Now().UnixNano())}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	return kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: producer, ProducerEpoch: epoch, FirstSequence: sequence, NumRecords: 1, Records: record.AppendTo(nil),
	}
}

func encodeBatch(b kmsg.RecordBatch) []byte {
	out := b.AppendTo(nil)
	binary.BigEndian.PutUint32(out[lengthAt:], uint32(len(out)-afterLength))
	checksum := crc32.Checksum(out[afterChecksum:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(out[checksumAt:], checksum)
	return out
}

func decodeBatches(data []byte) (batches []kmsg.RecordBatch) {
	for {
		var b kmsg.RecordBatch
		if b.ReadFrom(data) != nil {
			return batches
		}
		batches, data = append(batches, b), data[afterLength+b.Length:]
	}
}

// summarizeBatch prints all of a batch but its checksum and its timestamps.
func summarizeBatch(b kmsg.RecordBatch) string {
	return fmt.Sprintf("(offset %d, leader epoch %d, attributes %#x, producer %d/%d/%d, %x)", b.FirstOffset,
		b.PartitionLeaderEpoch, b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.Records)
}
