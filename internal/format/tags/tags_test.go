package tags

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

func TestAnEmptyFieldIsPresent(t *testing.T) {
	var tags kmsg.Tags
	tags.Set(NoSpace, nil)
	tags.Set(Pipeline, []byte{1})
	if field, _ := Lookup(&tags, Pipeline); !Has(&tags, NoSpace) || Has(&tags, Span) || string(field) != "\x01" {
		t.Errorf("wrong answers for %v", tags)
	}
}

// A follower looks for a tag in every partition of every response.
func TestLookupWithoutTagsAllocatesNothing(t *testing.T) {
	var tags kmsg.Tags
	if n := testing.AllocsPerRun(10, func() { Lookup(&tags, Span) }); n != 0 {
		t.Errorf("%v allocations", n)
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
