package montag

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMalformedIsAbsent(t *testing.T) {
	for _, field := range [][]byte{{2, 0x80}, make([]byte, MaxValues+1)} {
		if _, ok := decode(field); ok {
			t.Errorf("accepted %d bytes", len(field))
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{1, 3, 0x80, 1})
	f.Fuzz(func(t *testing.T, field []byte) {
		values, _ := decode(field)
		var tags kmsg.Tags
		Set(&tags, RecordTimes, values)
		again, ok := Get(&tags, RecordTimes)
		if _, other := Get(&tags, Throughput); other || !ok || !slices.Equal(values, again) {
			t.Errorf("%v became %v", values, again)
		}
	})
}
