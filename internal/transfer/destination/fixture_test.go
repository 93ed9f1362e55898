package destination

import (
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

const sourceEpoch = 77

func header(offset int64) batch.Meta {
	return batch.MetaWithoutProducer(batch.Offset(offset), sourceEpoch, time.Now().UnixMilli())
}

// build makes a batch whose keys are the first letters of its values.
func build(m batch.Meta, values ...string) []byte {
	var records []batch.Record
	for i, v := range values {
		records = append(records, batch.Record{OffsetDelta: int32(i), Key: []byte(v[:1]), Value: []byte(v)})
	}
	b, _ := batch.Build(nil, m, records)
	return b
}

func plain(offset int64, values ...string) []byte { return build(header(offset), values...) }

func producedBy(offset, id int64, transactional bool) batch.Meta {
	m := header(offset)
	m.ProducerID, m.ProducerEpoch, m.BaseSequence, m.Transactional = id, 0, 0, transactional
	return m
}

func inTxn(offset, id int64, value string) []byte { return build(producedBy(offset, id, true), value) }

func marker(offset, id int64, commit bool) []byte {
	m := producedBy(offset, id, true)
	m.Control, m.BaseSequence = true, -1
	b, _ := batch.Build(nil, m, []batch.Record{record.TxnMarker(commit, 9)})
	return b
}
