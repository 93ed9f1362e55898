package ztree

import (
	"github.com/tidwall/btree"
)

// cowMap is a copy-on-write map, which the tree shares with its views until the next change.
type cowMap[K ~int64 | ~string, V any] struct {
	m      *btree.Map[K, V]
	shared bool
}

func newCowMap[K ~int64 | ~string, V any]() cowMap[K, V] {
	return cowMap[K, V]{m: btree.NewMap[K, V](0)}
}

// share returns the current map for a view. That map is never changed afterwards.
func (c *cowMap[K, V]) share() *btree.Map[K, V] {
	c.shared = true
	return c.m
}

// mutable returns the map for changing, and copies it first if a view shares it.
func (c *cowMap[K, V]) mutable() *btree.Map[K, V] {
	if c.shared {
		c.m, c.shared = c.m.Copy(), false
	}
	return c.m
}
