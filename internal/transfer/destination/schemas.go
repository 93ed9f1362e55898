package destination

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
)

// maxSchemaBytes bounds a batch of schemas before its compression, unless a single one is larger.
const maxSchemaBytes = 256 << 10

// AppendSchemas writes to the destination's own _schemas as its registry does: only if the log still has the
// end that the records were planned for. Otherwise it returns ErrEndMoved. The topic must have the
// expected setting, which is either none or sealed.
func (w *Writer) AppendSchemas(
	ctx context.Context, expected tags.MirrorSetting, end int64, records []schemalog.Record,
) error {
	target := Target{Partition: ident.TopicPartition{Topic: schemalog.Topic}, Source: expected.Source}
	for _, run := range chunkBy(records, maxSchemaBytes, func(r schemalog.Record) int { return len(r.Value) }) {
		list := make([]batch.Record, len(run))
		for i, r := range run {
			list[i] = batch.Record{OffsetDelta: int32(i), Key: r.Key, Value: r.Value}
		}
		header := batch.MetaWithoutProducer(0, -1, time.Now().UnixMilli())
		header.Codec = batch.Gzip
		built, err := batch.Build(nil, header, list)
		if err != nil {
			return err
		}
		var result Result
		x := &exchange{Target: target, state: expected.State, end: end, records: built, result: &result}
		w.exchangeAll(ctx, []*exchange{x})
		if result.Err != nil {
			return result.Err
		}
		end += int64(len(run))
	}
	return nil
}
