package layout

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/record"
)

// metadata_records.txt has a line for every version of every type: a record in hexadecimal with all its fields
// set, the name of its schema, and its JSON with the field names and order of Apache Kafka 4.4's schemas.
func TestMetadataJSON_EveryTypeAndVersion(t *testing.T) {
	data, err := os.ReadFile("testdata/metadata_records.txt")
	if err != nil {
		t.Fatal(err)
	}
	versions := map[record.Key]int16{}
	for line := range strings.Lines(string(data)) {
		encoded, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		raw, _ := hex.DecodeString(encoded)
		m := record.NewMetadata(record.Key(raw[1]))
		json, rest, err := MetadataJSON(m, int16(raw[2]), raw[3:])
		if got := MetadataName(m) + " " + json; got != want || len(rest) > 0 || err != nil {
			t.Errorf("%d bytes left, error %v\n got %s\nwant %s", len(rest), err, got, want)
		}
		versions[m.Key()]++
	}
	for key := range record.Key(256) {
		if m := record.NewMetadata(key); m != nil && versions[key] != m.Latest()+1 {
			t.Errorf("%s: the file has %d of %d versions", MetadataName(m), versions[key], m.Latest()+1)
		}
	}
}

// A dump shows some damaged records that the server refuses.
func TestMetadataJSON_DamagedRecords(t *testing.T) {
	const ids = "\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02" // broker 1 in epoch 2
	for name, c := range map[string]struct{ raw, want string }{
		"null string":       {"\x01\x1c\x00\x00\x00", `{"topicName":null}`},
		"null bytes":        {"\x01\x0b\x00\x01\x01\x00\x01\x01\x00\x00\x00\x01\x00", `"salt":null,"storedKey":""`},
		"null array":        {"\x01\x11\x02" + ids + "\x01\x02\x01\x00", `"logDirs":null}`},
		"tags out of order": {"\x01\x11\x01" + ids + "\x02\x01\x01\x01\x00\x01\x01", `"fenced":1,"inControlledShutdown":1}`},
		"tag too long":      {"\x01\x11\x00" + ids + "\x01\x00\x02\x01\x07", `"fenced":1}`},
	} {
		raw := []byte(c.raw)
		json, _, err := MetadataJSON(record.NewMetadata(record.Key(raw[1])), int16(raw[2]), raw[3:])
		if err != nil || !strings.Contains(json, c.want) {
			t.Errorf("%s: got %s, %v; want %s", name, json, err, c.want)
		}
		if _, _, err := record.DecodeMetadata(raw); err == nil {
			t.Errorf("%s: the server's decoder accepted the record", name)
		}
	}
}
