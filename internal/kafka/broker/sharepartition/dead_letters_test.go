package sharepartition

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/core/share"
)

// A new view of a partition finds letters that are under way, perhaps joined or cut: what isn't is added.
func TestDeadLetterQueue_AddsWhatIsNotUnderWay(t *testing.T) {
	letter := func(first, last int64) share.DeadLetter {
		return share.DeadLetter{First: first, Last: last, Deliveries: 1}
	}
	p := &deadLetterQueue{letters: []share.DeadLetter{letter(10, 14), letter(3, 4)}}
	for _, l := range []share.DeadLetter{letter(0, 20), letter(11, 13), letter(30, 30), letter(3, 4)} {
		p.add(l)
	}
	want := []share.DeadLetter{letter(10, 14), letter(3, 4), letter(0, 2), letter(5, 9), letter(15, 20), letter(30, 30)}
	if d := cmp.Diff(want, p.letters); d != "" {
		t.Error(d)
	}
}
