package batch

import (
	"errors"
	"fmt"
	"testing"
)

// legacySet wraps the keys a, b and c at offsets 10 to 12.
func legacySet(magic int8, codec Codec, logAppendTime bool) []byte {
	var set []byte
	for i := range 3 {
		m := Message{Offset: Offset(i), Magic: magic, Timestamp: int64(100 + i), Key: []byte{'a' + byte(i)}}
		if magic == 0 {
			m.Offset += 10
		}
		set = AppendMessage(set, &m)
	}
	value, _ := Compress(nil, codec, DefaultLevel, set)
	if magic == 0 && codec == LZ4 {
		value[6] = byte(xxh32(value[:6]) >> 8) // the wrong header checksum of KIP-57
	}
	return AppendMessage(nil, &Message{
		Offset: 12, Magic: magic, Codec: codec, Timestamp: 102, LogAppendTime: logAppendTime, Value: value,
	})
}

func describeEntry(t *testing.T, entry []byte) (text string) {
	t.Helper()
	v, err := Upconvert(entry, nil)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := v.Records(nil)
	for rec := new(Record); r.Next(rec); {
		text += fmt.Sprintf("%d:%s@%d ", v.BaseOffset()+Offset(rec.OffsetDelta), rec.Key,
			v.BaseTimestamp()+rec.TimestampDelta)
	}
	return text
}

func TestLegacySets(t *testing.T) {
	for _, c := range []struct {
		magic         int8
		logAppendTime bool
		all, middle   string
	}{
		{0, false, "10:a@-1 11:b@-1 12:c@-1 ", "11:b@-1 "},
		{1, false, "10:a@100 11:b@101 12:c@102 ", "11:b@101 "},
		{1, true, "10:a@102 11:b@102 12:c@102 ", "11:b@102 "},
	} {
		for _, codec := range []Codec{Gzip, Snappy, LZ4} {
			entry := legacySet(c.magic, codec, c.logAppendTime)
			if got := describeEntry(t, entry); got != c.all {
				t.Errorf("codec %d: %s, want %s", codec, got, c.all)
			}
			list, _ := Messages(entry, nil)
			retained, _ := AppendRetainedMessages(nil, entry, list[1:2])
			if got := describeEntry(t, retained); got != c.middle {
				t.Errorf("codec %d: retained %s, want %s", codec, got, c.middle)
			}
			for n := range entry {
				if _, _, err := NextEntry(entry[:n]); !errors.Is(err, ErrShort) {
					t.Fatalf("first %d bytes: %v", n, err)
				}
			}
			entry[len(entry)-1]++
			if _, err := Upconvert(entry, nil); !errors.Is(err, ErrCorrupt) {
				t.Errorf("damaged entry: %v", err)
			}
		}
	}
}

func FuzzMessages(f *testing.F) {
	f.Add(legacySet(0, LZ4, false))
	f.Add(legacySet(1, Snappy, true))
	f.Add(AppendMessage(nil, &Message{Value: []byte("v")}))
	f.Add(AppendMessage(nil, &Message{Value: []byte("v")})[:minLegacySize])
	f.Add(AppendMessage(nil, &Message{Codec: Gzip}))
	d := &Decompressor{MaxBytes: 1 << 20}
	f.Fuzz(func(t *testing.T, b []byte) {
		if list, err := Messages(b, d); (err == nil) != (len(list) > 0) {
			t.Fatalf("%d messages, %v", len(list), err)
		}
	})
}
