package ztree

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

// treeWith returns a tree with n znodes, whose paths follow a pattern, and with their ancestors.
func treeWith(cfg Config, pattern string, n int) *Tree {
	tree := New(cfg)
	var add func(path string)
	add = func(path string) {
		if lookup(tree.root, path) == nil {
			parent, _ := splitPath(path)
			add(parent)
			tree.insert(path, &node{generationAndFlags: tree.currentGenerationBits(), acl: tree.acls.open})
		}
	}
	for i := range n {
		add(fmt.Sprintf(pattern, i))
	}
	return tree
}

func TestCapacity_TheEstimateIsNearTheHeap(t *testing.T) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // Pools keep their contents for one collection.
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for name, pattern := range map[string]string{
		"flat":         "/a/%d",
		"long paths":   "/a" + strings.Repeat("/123e4567-e89b-12d3-a456-426614174000", 4) + "/%d",
		"many parents": "/a/%d/b/c/state",
	} {
		before := heap()
		tree := treeWith(Config{}, pattern, 20_000)
		used := heap() - before
		ratio := float64(tree.Peek().Bytes()) / used
		t.Logf("%s: the estimate is %.2f times the heap", name, ratio)
		if ratio < 0.85 || ratio > 1.3 {
			t.Fail()
		}
		tree.remove("/a", lookup(tree.root, "/a"))
		if got, want := tree.Peek().Bytes(), New(Config{}).Peek().Bytes(); got != want {
			t.Errorf("%s: %d bytes after the removal, want %d", name, got, want)
		}
	}
}

func TestCapacity_ATreeStoredWithoutALimitKeepsAReserve(t *testing.T) {
	const limit = 64 << 10
	p := NewPlanner(treeWith(Config{MaxBytes: limit}, "/%d", 500).View(), nil)
	if code := p.checkCapacity("/lock", NodeBytes, true); code != jute.OK {
		t.Errorf("an ephemeral: %v", code)
	}
	if p.checkCapacity("/new", NodeBytes, false) == jute.OK || p.checkCapacity("/lock", limit, true) == jute.OK {
		t.Error("the tree may grow beyond the reserve")
	}
}
