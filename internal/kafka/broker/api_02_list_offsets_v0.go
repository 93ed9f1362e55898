package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// listSegmentOffsets answers version 0, which is older than timestamps in records. It lists, newest first,
// where the segments begin that were last written at the given time or before. The end of the log counts as a
// segment that is written now.
func (b *Broker) listSegmentOffsets(
	p *Partition, isolation partition.Isolation, query *kmsg.ListOffsetsRequestTopicPartition,
) ([]int64, kerr.Code) {
	const latest, earliest = -1, -2
	end := p.Bound(isolation)
	offsets := []batch.Offset{p.LogStart()}
	if query.Timestamp != earliest {
		now, until := b.cfg.Now().UnixMilli(), query.Timestamp
		var err error
		if offsets, err = p.Log().SegmentStarts(until); err != nil {
			return nil, p.StorageError("list offsets", err)
		}
		if until == latest || until >= now {
			offsets = append(offsets, end)
		}
	}
	var list []int64
	for _, o := range slices.Backward(offsets) {
		list = append(list, int64(min(o, end)))
	}
	list = slices.Compact(list)
	return list[:min(len(list), max(int(query.MaxNumOffsets), 0))], kerr.None
}
