package dump

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/layout"
)

// A metadata record that cannot be decoded yields the error that is printed in its place.
func TestMetadataJSON_ReportsUndecodableRecords(t *testing.T) {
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

func TestPrintEntry_MessageFormat1(t *testing.T) {
	var out strings.Builder
	d := &logDumper{out: bufio.NewWriter(&out), deepIteration: true}
	entry := batch.AppendMessage(nil, &batch.Message{Magic: 1, Timestamp: 5, Value: []byte("v")})
	_, err := d.printEntry(entry, "f", 0, -1)
	want := fmt.Sprintf("offset: 0 position: 0 CreateTime: 5 size: 35 magic: 1 compresscodec: none crc: %[1]d "+
		"isvalid: true\n| offset: 0 CreateTime: 5 keySize: -1 valueSize: 1 isValid: true crc: %[1]d\n",
		crc32.ChecksumIEEE(entry[16:]))
	if d.out.Flush() != nil || err != nil || out.String() != want {
		t.Errorf("printEntry() = %v and printed:\n%s\nwant nil and:\n%s", err, &out, want)
	}
}
