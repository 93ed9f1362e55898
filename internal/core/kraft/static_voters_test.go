package kraft

import (
	"math/bits"
	"testing"
)

// Every pair of sets of up to five nodes is compared with a search for two disjoint majorities.
func TestMajoritiesIntersect(t *testing.T) {
	const all = 1 << 5
	members := func(set uint) (ids []ID) {
		for id := range ID(5) {
			if set&(1<<id) != 0 {
				ids = append(ids, id)
			}
		}
		return ids
	}
	hasMajority := func(side, set uint) bool { return 2*bits.OnesCount(side&set) > bits.OnesCount(set) }
	for a := uint(1); a < all; a++ {
		for b := uint(1); b < all; b++ {
			want := true
			for side := range uint(all) {
				want = want && !(hasMajority(side, a) && hasMajority(^side, b))
			}
			if got := majoritiesIntersect(members(a), members(b)); got != want {
				t.Errorf("%v and %v: got %v", members(a), members(b), got)
			}
		}
	}
}
