package parse

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
)

func TestSchema_DropsAByteOrderMark(t *testing.T) {
	texts := map[schema.Type]string{schema.Avro: `"int"`, schema.JSON: "{}", schema.Protobuf: "message A {}"}
	for language, text := range texts {
		s, err := Schema(language, schema.Source{Text: "\ufeff" + text})
		if err != nil || strings.Contains(s.Canonical(), "\ufeff") {
			t.Errorf("%s: got %v, %v", language, s, err)
		}
	}
}
