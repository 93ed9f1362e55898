package kafkaquery

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/core/memory"
)

func TestPiecesAreBoundedAndCoverAllGroups(t *testing.T) {
	var groups []*Group
	for _, count := range []int{600, 400, 0, 5000, Unknown, 800, 1} {
		groups = append(groups, &Group{OffsetCount: count})
	}
	var got [][]int
	for piece := range Pieces(groups, 1000) {
		var counts []int
		for _, g := range piece {
			counts, g.Offsets = append(counts, g.OffsetCount), make([]Offset, 1)
		}
		got = append(got, counts)
	}
	if want := "[[600 400] [0] [5000] [-1 800] [1]]"; fmt.Sprint(got) != want {
		t.Errorf("Pieces() = %v; want %s", got, want)
	}
	for i, g := range groups {
		if g.Offsets != nil {
			t.Errorf("group %d keeps its offsets after its piece", i)
		}
	}
}

func TestPiecesFollowTheMemoryLimit(t *testing.T) {
	for limit, want := range map[memory.Limit]int{0: 20_000, 128 << 20: 4096, 8 << 30: 20_000} {
		if got := PieceOffsets(limit); got != want {
			t.Errorf("PieceOffsets(%d) = %d; want %d", limit, got, want)
		}
	}
}
