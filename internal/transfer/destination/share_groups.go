package destination

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// SetShareOffsets is CommitOffsets for the start offsets of share groups.
func (w *Writer) SetShareOffsets(
	ctx context.Context, state tags.MirrorState, offsets []Offset,
) []GroupResult {
	return w.setOffsets(ctx, state, offsets, w.alterShareOffsets)
}

func (w *Writer) alterShareOffsets(ctx context.Context, state tags.MirrorState, offsets []Offset) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: offsets[0].Group}
	for i, o := range offsets {
		if topic := o.Partition.Topic; i == 0 || topic != offsets[i-1].Partition.Topic {
			t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
			tags.SetExpectedMirror(&t.UnknownTags, tags.MirrorSetting{State: state, Source: o.Source})
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{
			Partition: o.Partition.Partition, StartOffset: o.Offset,
		})
	}
	resp, err := call[*kmsg.AlterShareGroupOffsetsResponse](ctx, w.client, req)
	if err != nil {
		return err
	}
	if kerr.Code(resp.ErrorCode) == kerr.NonEmptyGroup {
		return ErrGroupActive
	}
	err = brokerError(resp.ErrorCode, resp.ErrorMessage)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, commitError(kerr.Code(p.ErrorCode), state))
		}
	}
	return err
}
