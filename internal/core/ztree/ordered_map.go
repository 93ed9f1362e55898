package ztree

import "github.com/tidwall/btree"

// orderedMap is a B-tree. It is an interface so that the importers of this package do not compile the tree's
// methods again; see package sortedmap. A znode's children are looked up for each request, and use the tree
// directly.
type orderedMap[K ~int64 | ~string, V any] interface {
	Len() int
	Get(key K) (V, bool)
	Min() (K, V, bool)
	Scan(yield func(K, V) bool)
	Ascend(from K, yield func(K, V) bool)
	Set(key K, value V) (old V, replaced bool)
	Delete(key K) (old V, deleted bool)

	// clone returns a copy in constant time.
	clone() orderedMap[K, V]
}

func newOrderedMap[K ~int64 | ~string, V any]() orderedMap[K, V] {
	return btreeMap[K, V]{btree.NewMap[K, V](0)}
}

type btreeMap[K ~int64 | ~string, V any] struct{ *btree.Map[K, V] }

func (m btreeMap[K, V]) clone() orderedMap[K, V] { return btreeMap[K, V]{m.Copy()} }
