package ztree

// cowMap is a copy-on-write map, which the tree shares with its views until the next change.
type cowMap[K ~int64 | ~string, V any] struct {
	m      orderedMap[K, V]
	shared bool
}

func newCowMap[K ~int64 | ~string, V any]() cowMap[K, V] {
	return cowMap[K, V]{m: newOrderedMap[K, V]()}
}

// share returns the current map for a view. That map is never changed afterwards.
func (c *cowMap[K, V]) share() orderedMap[K, V] {
	c.shared = true
	return c.m
}

// mutable returns the map for changing, and copies it first if a view shares it.
func (c *cowMap[K, V]) mutable() orderedMap[K, V] {
	if c.shared {
		c.m, c.shared = c.m.clone(), false
	}
	return c.m
}
