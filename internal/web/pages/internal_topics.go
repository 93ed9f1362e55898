package pages

import (
	"encoding/binary"
	"fmt"

	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// maxDecoded is the size of the largest record that is decoded. A record's JSON is several times as large.
const maxDecoded = 1 << 20

// decodeInternal returns a copy of a coordinator's record with its key and value as JSON. Any other record is
// returned unchanged, and so is a key or value of an unknown type or version.
func decodeInternal(topic string, rec *kafkaquery.Record) *kafkaquery.Record {
	if rec.Control || len(rec.Key) < 2 || len(rec.Key)+len(rec.Value) > maxDecoded {
		return rec
	}
	var types []string
	var formatters layout.Formatters
	switch topic {
	case "__consumer_offsets":
		types, formatters = layout.OffsetTypes(), layout.OffsetFormatters(rec.Key, rec.Value)
	case "__transaction_state":
		types, formatters = layout.TransactionTypes(), layout.TransactionFormatters()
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
	if version < l.MinVersion || version > l.MaxVersion {
		return &decoded
	}
	if value, _, err := l.JSON(nil, rec.Value[2:], version, formatters); err == nil {
		decoded.Value = fmt.Appendf(nil, `{"version":%d,"data":%s}`, version, value)
	}
	return &decoded
}
