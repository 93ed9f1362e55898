package kafkaquery

import (
	"iter"

	"github.com/kalda/kalda/internal/core/memory"
)

const (
	// maxPieceOffsets bounds the offsets of one piece of a survey, and of one request to a coordinator.
	maxPieceOffsets = 20_000
	// bytesPerOffset is the most that an offset takes while it is fetched and examined.
	bytesPerOffset = 1 << 10

	// A group counts as at least minGroupSize offsets, which stands for its members. If its coordinator does
	// not count its offsets, it counts as assumedGroupSize.
	minGroupSize     = 20
	assumedGroupSize = 200
)

// PieceOffsets returns how many offsets a survey may hold at a time under a memory limit.
func PieceOffsets(limit memory.Limit) int {
	return limit.Fit(memory.Console, maxPieceOffsets*bytesPerOffset) / bytesPerOffset
}

// Pieces splits groups into runs that have at most that many offsets together. A larger group is a run of its
// own. The caller loads one run at a time: its members and offsets are dropped before the next begins.
func Pieces(groups []*Group, offsets int) iter.Seq[[]*Group] {
	return func(yield func([]*Group) bool) {
		for piece := range splitBySize(groups, offsets, len(groups)) {
			if !yield(piece) {
				return
			}
			for _, g := range piece {
				g.Members, g.Offsets = nil, nil
			}
		}
	}
}

func splitBySize(groups []*Group, maxOffsets, maxGroups int) iter.Seq[[]*Group] {
	return func(yield func([]*Group) bool) {
		start, offsets := 0, 0
		for i, g := range groups {
			isFull := offsets+g.size() > maxOffsets || i-start == maxGroups
			if isFull && i > start {
				if !yield(groups[start:i]) {
					return
				}
				start, offsets = i, 0
			}
			offsets += g.size()
		}
		if start < len(groups) {
			yield(groups[start:])
		}
	}
}

// size estimates a group's offsets before they are fetched.
func (g *Group) size() int {
	if g.Type == Share || g.OffsetCount == Unknown {
		return assumedGroupSize
	}
	return max(g.OffsetCount, minGroupSize)
}
