//go:build long

package seglog

import (
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Each bit of the base offset, the length and the magic byte is flipped in each batch of an open log with two
// segments. From any offset on, the visitor must get what it gets from the intact log.
func TestVisitHeadersIsNotMisledByFieldsOutsideTheChecksum(t *testing.T) {
	t.Parallel()
	var batches [][]byte
	for o := range batch.Offset(8) {
		meta := batch.Meta{BaseOffset: o, ProducerID: 7, Transactional: true, Control: o%2 == 1}
		v, err := batch.Build(nil, meta, []batch.Record{{Key: []byte{0, 0, 0, 1}, Value: make([]byte, 6)}})
		noErrors(t, err)
		batches = append(batches, v)
	}
	visit := func(from batch.Offset, damaged, at int, bits byte) (visited []string) {
		m, config := vfs.NewMem(), testConfig()
		config.Compact = from%2 == 1
		l, err := openDir(t, m).Open(Spec{Topic: "t", ID: testID, Config: config})
		noErrors(t, err)
		for i, b := range batches {
			if i == 4 {
				noErrors(t, l.Roll(1))
			}
			mustAppend(t, l, slices.Clone(b))
		}
		editFile(t, m, segmentFile(batch.Offset(damaged/4*4)), func(b []byte) []byte {
			b[damaged%4*len(batches[0])+at] ^= bits
			return b
		})
		err = l.VisitHeaders(from, func(v batch.View) error {
			if !v.Control() {
				v = v[:batch.HeaderSize]
			}
			visited = append(visited, fmt.Sprint(v.BaseOffset(), "/", crc32.ChecksumIEEE(v)))
			return nil
		})
		visited = append(visited, fmt.Sprint(err, l.Holes()))
		noErrors(t, l.dir.Close(1))
		return visited
	}
	for _, from := range []batch.Offset{0, 2, 3, 4, 7} {
		want := visit(from, 0, 0, 0)
		for damaged := range batches {
			for _, at := range []int{0, 6, 7, 8, 11, 16} {
				for bit := range 8 {
					if got := visit(from, damaged, at, 1<<bit); !slices.Equal(got, want) {
						t.Errorf("from %d; batch %d, byte %d, bit %d: visited %q; want %q",
							from, damaged, at, bit, got, want)
					}
				}
			}
		}
	}
}
