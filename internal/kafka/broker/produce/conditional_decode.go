package produce

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/wirecodec"
)

// maxConditionalEntries bounds the topics, partitions and tagged fields of a request together.
const maxConditionalEntries = 4096

var errTooManyEntries = errors.New("it has too many topics, partitions or tagged fields")

// conditionalDecoder parses a request in place. The general decoder would copy the batches, and reserve
// several times their size.
type conditionalDecoder struct {
	wirecodec.Reader
	entries int
}

// decodeConditional returns a request whose records and tagged fields point into body.
func decodeConditional(body []byte) (*kmsg.ProduceRequest, error) {
	d := conditionalDecoder{Rest: body, Flexible: true}
	d.StringBytes() // the transactional id
	req := &kmsg.ProduceRequest{Acks: d.Int16(), TimeoutMillis: d.Int32()}
	req.Topics = make([]kmsg.ProduceRequestTopic, d.admit(d.ArrayLen(1)))
	for i := range req.Topics {
		t := &req.Topics[i]
		t.Topic = string(d.StringBytes())
		t.Partitions = make([]kmsg.ProduceRequestTopicPartition, d.admit(d.ArrayLen(1)))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Partition = d.Int32()
			p.Records = d.Bytes()
			d.readTags(&p.UnknownTags)
		}
		d.readTags(&t.UnknownTags)
	}
	d.SkipTags()
	switch {
	case d.entries > maxConditionalEntries:
		return nil, errTooManyEntries
	case d.Failed:
		return nil, serving.ErrMalformedBody
	}
	return req, nil
}

// admit counts n more entries. It returns n, or 0 once there are too many.
func (d *conditionalDecoder) admit(n int) int {
	d.entries += n
	if d.entries > maxConditionalEntries {
		return 0
	}
	return n
}

func (d *conditionalDecoder) readTags(tags *kmsg.Tags) {
	d.ReadTags(func(tag uint64, value *wirecodec.Reader) {
		if d.admit(1) > 0 {
			tags.Set(uint32(tag), value.Rest)
		}
	})
}
