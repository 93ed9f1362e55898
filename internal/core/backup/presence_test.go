package backup

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

// Each word is a record of one key. The partition lacks those in parentheses.
func TestPresence(t *testing.T) {
	for log, want := range map[string]int{
		"value":                          0,
		"(value)":                        1,
		"(value) value":                  0,
		"value (value)":                  1,
		"(value) (tombstone)":            0,
		"(transactional) (commit)":       1,
		"(transactional) (abort)":        0,
		"(transactional)":                0,
		"(value) transactional commit":   0,
		"(value) transactional abort":    1,
		"(transactional) value (commit)": 0,
	} {
		var presence Presence
		for offset, word := range strings.Fields(log) {
			kind := strings.Trim(word, "()")
			saved := batchOfKind(t, offset, kind)
			present := saved
			if kind != word {
				present = nil
			}
			if err := presence.Add(saved, present, 0); err != nil {
				t.Fatal(err)
			}
		}
		if got := presence.AbsentKeys(); got != want {
			t.Errorf("%s: %d keys are absent, want %d", log, got, want)
		}
	}
}

func batchOfKind(t *testing.T, offset int, kind string) []byte {
	meta := batch.Meta{BaseOffset: batch.Offset(offset), Control: kind == "commit" || kind == "abort"}
	meta.Transactional = meta.Control || kind == "transactional"
	record := batch.Record{Key: make([]byte, 4), Value: make([]byte, 6)}
	switch kind {
	case "tombstone":
		record.Value = nil
	case "commit":
		record.Key[3] = 1
	}
	built, err := batch.Build(nil, meta, []batch.Record{record})
	if err != nil {
		t.Fatal(err)
	}
	return built
}
