package produce

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tags"
)

func conditionalRequest(partitions int) []byte {
	p := kmsg.ProduceRequestTopicPartition{Partition: 3, Records: []byte("records")}
	tags.Condition{End: 7}.Set(&p.UnknownTags)
	t := kmsg.ProduceRequestTopic{Topic: "t", Partitions: slices.Repeat([]kmsg.ProduceRequestTopicPartition{p}, partitions)}
	tags.SetExpectedMirror(&t.UnknownTags, tags.MirrorSetting{State: tags.MirrorSealed})
	return (&kmsg.ProduceRequest{Version: 12, Acks: tags.ConditionalAcks, Topics: []kmsg.ProduceRequestTopic{t}}).AppendTo(nil)
}

func TestDecodeConditional(t *testing.T) {
	body := conditionalRequest(2)
	req, err := decodeConditional(body)
	if err != nil {
		t.Fatal(err)
	}
	if req.Version = 12; !bytes.Equal(req.AppendTo(nil), body) {
		t.Errorf("decoded %+v", req)
	}
	for n := range body {
		if _, err := decodeConditional(body[:n]); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
	if _, err := decodeConditional(conditionalRequest(maxConditionalEntries)); !errors.Is(err, errTooManyEntries) {
		t.Error(err)
	}
}

func FuzzDecodeConditional(f *testing.F) {
	f.Add(conditionalRequest(2))
	f.Fuzz(func(_ *testing.T, body []byte) {
		req, err := decodeConditional(body)
		if err != nil {
			return
		}
		for _, t := range req.Topics {
			tags.GetExpectedMirror(&t.UnknownTags)
			for _, p := range t.Partitions {
				c, _ := tags.GetCondition(&p.UnknownTags)
				_ = replica.VerifyCopied(p.Records, batch.Offset(c.End))
			}
		}
	})
}
