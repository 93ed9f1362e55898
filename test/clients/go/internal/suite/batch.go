package suite

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Batch makes a record batch by hand, for what no client would send. b says whose it is, and of what kind.
func Batch(b kmsg.RecordBatch, at time.Time, values ...string) []byte {
	for i, v := range values {
		r := kmsg.Record{OffsetDelta: int32(i), Value: []byte(v)}
		body := r.AppendTo(nil)[1:] // without the length, which is zero yet: one byte
		r.Length = int32(len(body))
		b.Records = r.AppendTo(b.Records)
	}
	b.PartitionLeaderEpoch, b.Magic, b.LastOffsetDelta, b.NumRecords = -1, 2, int32(len(values)-1), int32(len(values))
	b.FirstTimestamp, b.MaxTimestamp = at.UnixMilli(), at.UnixMilli()
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}
