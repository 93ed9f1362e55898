//go:build long

package destination

import (
	"testing"

	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// A slow copier's request can arrive after the seal, although its probe came before.
func TestShareOffsetsAreFencedByTheSeal(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		f.copy(0, plain(0, "a"))
		mirrors, err := f.w.Mirrors(f.ctx, func(string) bool { return true })
		f.is(err, nil)
		f.is(f.w.Seal(f.ctx, mirrors), nil)
		final := []Offset{{Target: target, Group: "g", Offset: 1}}
		f.is(f.w.SetShareOffsets(f.ctx, tags.MirrorSealed, final)[0].Err, nil)

		late := []Offset{{Target: target, Group: "g", Offset: 0}}
		f.is(f.w.alterShareOffsets(f.ctx, tags.Mirroring, late), ErrSealed)
		groups, err := source.ShareGroups(f.ctx, f.Client(), nil)
		f.is(err, nil)
		f.prints(groups[0].Offsets[0].Offset, "1")
	})
}
