package dump

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/layout"
)

// Records that no decoder understands are said to be so, in their place.
func TestDecodersRefuse(t *testing.T) {
	for value, want := range map[string]string{
		"":                        "Error while reading the frame",
		"\x02":                    "unknown frame version 2(only frame version 1 is supported)",
		"\x01\x06\x00":            "Unknown metadata id 6",
		"\x01\x02\x07":            "Can't read version 7 of TopicRecord",
		"\x01\x02\x00":            layout.ErrShort.Error(),
		"\x01\x14\x00\x00garbage": "Found 7 byte(s) of garbage after NO_OP_RECORD",
	} {
		if _, err := metadataJSON([]byte(value)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", value, err, want)
		}
	}
}
