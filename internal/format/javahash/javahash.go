// Package javahash reproduces the order of Java's hash maps, where Apache's results depend on it.
package javahash

import (
	"cmp"
	"slices"
	"unicode/utf16"
)

// String is Java's String.hashCode.
func String(s string) (h uint32) {
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + uint32(unit)
	}
	return h
}

// SortAsMap sorts items, which must be in the order of insertion, into the order in which a HashMap of the
// default capacity iterates over their keys. Java may use another order if more than eight keys share a
// bucket.
func SortAsMap[T any](items []T, key func(T) string) {
	buckets := uint32(16)
	for 4*len(items) > 3*int(buckets) {
		buckets *= 2
	}
	bucket := func(item T) uint32 {
		h := String(key(item))
		return (h ^ h>>16) % buckets
	}
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(bucket(a), bucket(b)) })
}
