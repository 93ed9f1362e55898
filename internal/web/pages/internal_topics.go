package pages

import (
	"encoding/binary"
	"fmt"

	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/web/kafkaquery"
)

// maxDecoded bounds the records that are decoded, because their JSON is several times as large.
const maxDecoded = 1 << 20

// decodeInternal returns a copy of a coordinator's record with its key and value as JSON. It returns any
// other record as it is, and so one of an unknown type or version.
func decodeInternal(topic string, rec *kafkaquery.Record) *kafkaquery.Record {
	if rec.Control || len(rec.Key) < 2 || len(rec.Key)+len(rec.Value) > maxDecoded {
		return rec
	}
	var types []string
	var special layout.Values
	switch topic {
	case "__consumer_offsets":
		types, special = layout.OffsetTypes(), layout.OffsetValues(rec.Key, rec.Value)
	case "__transaction_state":
		types, special = layout.TransactionTypes(), layout.TransactionValues()
	case "__share_group_state":
		types = layout.ShareTypes()
	}
	kind := int(binary.BigEndian.Uint16(rec.Key))
	if kind >= len(types) || types[kind] == "" {
		return rec
	}
	key, _, err := layout.Find(types[kind]+"Key").JSON(nil, rec.Key[2:], 0, nil)
	if err != nil {
		return rec
	}
	decoded := *rec
	decoded.Key = fmt.Appendf(nil, `{"type":%q,"data":%s}`, types[kind], key)
	if len(rec.Value) < 2 {
		return &decoded
	}
	l, version := layout.Find(types[kind]+"Value"), int16(binary.BigEndian.Uint16(rec.Value))
	if version < l.Low || version > l.High {
		return &decoded
	}
	if value, _, err := l.JSON(nil, rec.Value[2:], version, special); err == nil {
		decoded.Value = fmt.Appendf(nil, `{"version":%d,"data":%s}`, version, value)
	}
	return &decoded
}
