package catchup

import (
	"encoding/hex"
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
)

var exampleAbsences = absences{{meta.UUID{1}, 2, 3}: {
	Replica: 3, Bound: replica.Position{LogStart: 4, LogEnd: 5, LastEpoch: 6},
	LeaderEpoch: 7, MetadataOffset: 8, ISRChanges: 9,
}}

func TestAbsences_LayoutIsFixedAndDamageIsIgnored(t *testing.T) {
	const want = "01000000000000000000000000000000" + "00000002" + "00000003" +
		"0000000000000004" + "0000000000000005" + "00000006" + "00000007" + "0000000000000008" + "00000009"
	content := exampleAbsences.encode()
	if hex.EncodeToString(content[:len(content)-4]) != want || !maps.Equal(decodeAbsences(content), exampleAbsences) {
		t.Fatalf("encoded as %x", content)
	}
	for i := range content {
		content[i]++
		if len(decodeAbsences(content))+len(decodeAbsences(content[:i])) > 0 {
			t.Errorf("damage at byte %d was not noticed", i)
		}
		content[i]--
	}
}

func FuzzDecodeAbsences(f *testing.F) {
	f.Add(exampleAbsences.encode())
	f.Fuzz(func(t *testing.T, content []byte) {
		if notes := decodeAbsences(content); !maps.Equal(notes, decodeAbsences(notes.encode())) {
			t.Errorf("%v does not survive encoding", notes)
		}
	})
}
