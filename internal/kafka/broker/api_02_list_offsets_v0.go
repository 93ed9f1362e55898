package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// listSegmentOffsets answers ListOffsets version 0, which predates timestamps in records. It returns, newest
// first, the base offsets of the segments that were last modified at or before the requested time. The end of
// the log counts as the base offset of a segment that was modified just now.
func (b *Broker) listSegmentOffsets(
	p *Partition, isolation partition.Isolation, query *kmsg.ListOffsetsRequestTopicPartition,
) ([]int64, kerr.Code) {
	const latest, earliest = -1, -2
	end := p.Bound(isolation)
	offsets := []batch.Offset{p.EarliestOffset()}
	if query.Timestamp != earliest {
		now, until := b.cfg.Now().UnixMilli(), query.Timestamp
		var err error
		if offsets, err = p.Log().SegmentStarts(until); err != nil {
			return nil, p.ReportStorageError("list offsets", err)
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
