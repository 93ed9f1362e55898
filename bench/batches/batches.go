// Package batches encodes the record batches that the benchmarks write.
package batches

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// New returns an uncompressed batch with these values, and without a producer.
func New(values [][]byte) *kmsg.RecordBatch {
	now, count := time.Now().UnixMilli(), len(values)
	batch := &kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: now, MaxTimestamp: now, NumRecords: int32(count), LastOffsetDelta: int32(count - 1),
	}
	for i := range int32(count) {
		r := kmsg.Record{OffsetDelta: i, Value: values[i]}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	return batch
}

// Seal encodes a batch with its length and checksum.
func Seal(batch *kmsg.RecordBatch) []byte {
	const lengthAt, crcAt = 8, 17
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
