// Package sortedmap provides a sorted map that can be copied in constant time.
//
// It wraps btree.Map to keep builds short. The compiler generates all methods of a generic type again in
// every package that can reach the type, even through an unexported field, and those of a btree.Map take a
// tenth of a second each time. So the tree is stored in an interface, and only functions that are neither
// generic nor inlined use it.
package sortedmap

import (
	"iter"

	"github.com/tidwall/btree"
)

// Map is a map that is sorted by key. The zero value is empty. V should be a pointer, because any other value
// needs an allocation of its own. Any number of goroutines may read a Map while one changes a Copy of it.
type Map[V any] struct{ entries untypedMap }

// Copy returns a map with the same entries. Later changes to either map do not affect the other.
func (m *Map[V]) Copy() *Map[V] { return &Map[V]{m.entries.copy()} }

// Len returns the number of entries.
func (m *Map[V]) Len() int { return m.entries.len() }

// Get returns the value of a key, or the zero value and false.
func (m *Map[V]) Get(key string) (V, bool) {
	value, ok := m.entries.get(key).(V)
	return value, ok
}

// Set adds or replaces an entry.
func (m *Map[V]) Set(key string, value V) { m.entries.set(key, value) }

// Delete removes an entry, and returns what Get would have returned.
func (m *Map[V]) Delete(key string) (V, bool) {
	value, ok := m.entries.delete(key).(V)
	return value, ok
}

// Scan calls yield for all entries in ascending order, until it returns false.
func (m *Map[V]) Scan(yield func(string, V) bool) { m.Ascend("", yield) }

// Ascend is like Scan for the entries whose key is at least from.
func (m *Map[V]) Ascend(from string, yield func(string, V) bool) {
	m.entries.ascend(from, func(key string, value any) bool { return yield(key, value.(V)) })
}

// Descend calls yield for the entries whose key is at most from, in descending order, until it returns false.
func (m *Map[V]) Descend(from string, yield func(string, V) bool) {
	m.entries.descend(from, func(key string, value any) bool { return yield(key, value.(V)) })
}

// Values iterates over the values in ascending order of their keys.
func (m *Map[V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.entries.ascend("", func(_ string, value any) bool { return yield(value.(V)) })
	}
}

// Field is a Map without methods, for the fields of a type that many packages can reach. Each of those would
// otherwise compile the methods of Map again, for every V.
type Field[V any] Map[V]

// Of returns the Map that a field holds. The conversion costs nothing at run time.
func Of[V any](f *Field[V]) *Map[V] { return (*Map[V])(f) }

// CopyField is Map.Copy for a field.
func CopyField[V any](f *Field[V]) *Field[V] { return &Field[V]{f.entries.copy()} }

// untypedMap holds a *btree.Map[string, any], or nil before the first set. get and delete return nil for a
// missing key.
type untypedMap struct{ stored any }

// emptyTree stands in for the tree of a map that has none yet. It is never changed.
var emptyTree btree.Map[string, any]

// treeOf is not a method, because the compiler reads the signatures of a type's methods along with the type.
func treeOf(m *untypedMap) *btree.Map[string, any] {
	if m.stored == nil {
		return &emptyTree
	}
	return m.stored.(*btree.Map[string, any])
}

//go:noinline
func (m *untypedMap) copy() untypedMap {
	if m.stored == nil {
		return untypedMap{}
	}
	return untypedMap{treeOf(m).Copy()}
}

//go:noinline
func (m *untypedMap) len() int { return treeOf(m).Len() }

//go:noinline
func (m *untypedMap) get(key string) any {
	value, _ := treeOf(m).Get(key)
	return value
}

//go:noinline
func (m *untypedMap) set(key string, value any) {
	if m.stored == nil {
		m.stored = new(btree.Map[string, any])
	}
	treeOf(m).Set(key, value)
}

//go:noinline
func (m *untypedMap) delete(key string) any {
	value, _ := treeOf(m).Delete(key)
	return value
}

//go:noinline
func (m *untypedMap) ascend(from string, yield func(string, any) bool) { treeOf(m).Ascend(from, yield) }

//go:noinline
func (m *untypedMap) descend(from string, yield func(string, any) bool) {
	treeOf(m).Descend(from, yield)
}
