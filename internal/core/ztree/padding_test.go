package ztree

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func TestPadding_IsTheAllocators(t *testing.T) {
	for size := sizeClasses[0]; size < 100_000; size += size / 100 {
		want := cap(slices.Grow([]byte(nil), size)) - size
		if got := paddingOf(size); got != int64(want) {
			t.Errorf("%d bytes get %d more, want %d", size, got, want)
		}
	}
}

func TestCapacity_ATreeGrowsUntilItsMemoryIsAllocated(t *testing.T) {
	for _, c := range []struct {
		maxAllocated int64
		size, want   int
	}{{0, 32 << 10, 29}, {0, 33 << 10, 28}, {2 << 20, 32 << 10, 59}, {2 << 20, 33 << 10, 48}} {
		tree, fitted := New(Config{MaxBytes: 1 << 20, MaxAllocatedBytes: c.maxAllocated}), 0
		for fitted < 100 && NewPlanner(tree.Peek(), nil).checkCapacity("/n", int64(c.size), false) == jute.OK {
			n := &node{generationAndFlags: tree.currentGenerationBits(), acl: tree.acls.open}
			n.setData(make([]byte, c.size))
			tree.insert(fmt.Sprint("/", fitted), n)
			fitted++
		}
		if fitted != c.want {
			t.Errorf("%+v: %d znodes fit", c, fitted)
		}
	}
}

func TestCapacity_APeekKeepsNoOldZnodes(t *testing.T) {
	tree := New(Config{})
	tree.Peek()
	tree.View()
	tree.SetConfigZnode([]byte("changed"), 1)
	if latest := tree.View(); tree.peek.root != latest.root {
		t.Error("the tree still refers to an old root")
	}
}
