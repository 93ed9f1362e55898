package subjects

import (
	"encoding/binary"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// HasSchemas reports whether the registry holds any version, even a soft-deleted one.
func (s *State) HasSchemas() bool { return first(withPrefix(&s.versions, "")) != nil }

// Export returns records with distinct keys that give an empty registry these versions, settings and retired
// ids, in whatever order they are applied.
func (s *State) Export() (records []schemalog.Record) {
	add := func(key schemalog.Key, value any) bool {
		records = append(records, schemalog.Record{Key: key.Encode(), Value: schemalog.Marshal(value)})
		return true
	}
	s.retired.Scan(func(at string, retired *schemalog.Retired) bool {
		context, id := splitIndexKey(at)
		return add(schemalog.Key{Type: schemalog.TypeNoop, Context: context, RetiredID: id}, retired)
	})
	s.configs.Scan(func(subject string, config schemalog.Settings) bool {
		return add(schemalog.Key{Type: schemalog.TypeConfig, Subject: subject}, config)
	})
	s.modes.Scan(func(subject string, mode schemalog.Settings) bool {
		return add(schemalog.Key{Type: schemalog.TypeMode, Subject: subject}, mode)
	})
	for v := range withPrefix(&s.versions, "") {
		records = append(records, v.Record())
	}
	return records
}

// splitIndexKey is the inverse of indexKey.
func splitIndexKey(key string) (name string, number int32) {
	numberAt := len(key) - 4
	return key[:numberAt-1], int32(binary.BigEndian.Uint32([]byte(key[numberAt:])))
}
