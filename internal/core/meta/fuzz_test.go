package meta_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

// FuzzImage applies arbitrary records, each preceded by its length in two bytes. A refused record must change
// nothing, and a snapshot of the final image must restore the same image.
func FuzzImage(f *testing.F) {
	var all, topics []byte
	for i, b := range readGolden(f, "00000000000000000000.log.bin") {
		for _, rec := range b.recs {
			all = binary.BigEndian.AppendUint16(all, uint16(len(rec)))
			all = append(all, rec...)
		}
		if i%20 == 0 {
			f.Add(bytes.Clone(all))
			topics, all = append(topics, all...), all[:0]
		}
	}
	f.Add(topics)
	f.Fuzz(func(t *testing.T, b []byte) {
		img := meta.Empty()
		for offset := int64(0); len(b) >= 2; offset++ {
			n := min(int(binary.BigEndian.Uint16(b)), len(b)-2)
			before := slices.Collect(img.Snapshot())
			next, _, err := img.Apply(offset, 1, 0, [][]byte{b[2 : 2+n]})
			if err == nil {
				img = next
			} else if !slices.EqualFunc(slices.Collect(img.Snapshot()), before, bytes.Equal) {
				t.Fatalf("a refused record changed the image: %v", err)
			}
			b = b[2+n:]
		}
		want := slices.Collect(img.Snapshot())
		restored, _, err := meta.Empty().FromSnapshot(img.Offset, 1, 0, slices.Values(want))
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.Collect(restored.Snapshot()); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("restored:\n%q\nwas\n%q", got, want)
		}
	})
}
