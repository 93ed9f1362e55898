package logdir

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
)

func TestReplacedFolder_HasTheNameThatRelease040Gave(t *testing.T) {
	const name = "a.b-3.094000da000000020000000000000014-stray"
	want := ReplacedFolder{TopicID: [16]byte{0x09, 0x40, 0x00, 0xda, 1}, LastEpoch: 2, End: 20}
	if got := want.Name(ident.TopicPartition{Topic: "a.b", Partition: 3}); got != name {
		t.Errorf("the name is %s", got)
	}
	if got, ok := ParseReplacedFolder(name, want.TopicID); !ok || got != want {
		t.Errorf("got %+v, %v", got, ok)
	}
	if _, ok := ParseReplacedFolder(name, [16]byte{1}); ok {
		t.Error("the name fits another topic")
	}
}

func FuzzParseReplacedFolder(f *testing.F) {
	f.Add("t-0.01000000ffffffff7fffffffffffffff-stray")
	f.Fuzz(func(t *testing.T, name string) {
		folder, ok := ParseReplacedFolder(name, [16]byte{1})
		again, _ := ParseReplacedFolder(folder.Name(ident.TopicPartition{Topic: "t"}), folder.TopicID)
		if ok && again != folder {
			t.Errorf("%+v became %+v", folder, again)
		}
	})
}

func FuzzDecodeGaps(f *testing.F) {
	f.Add([]byte(`[{"first":1,"next":3}]`))
	f.Fuzz(func(t *testing.T, content []byte) {
		gaps, _ := DecodeGaps(content)
		if again, err := DecodeGaps(EncodeGaps(gaps)); err != nil || !slices.Equal(again, gaps) {
			t.Errorf("%v became %v, %v", gaps, again, err)
		}
	})
}
