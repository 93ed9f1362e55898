package recipes

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

// tree is a copy of a znode and those below it, which records its changes. It makes no requests.
type tree struct {
	root    string
	isGroup bool // It holds only the root and its members, and is bounded by the size of one listing.

	znodes   map[string]Znode           // Each but the root has its parent here.
	children map[string]map[string]bool // the paths in znodes, by parent
	bytes    int

	reported map[string]*Znode // what each znode that was touched since takeChanges was then, or nil
	recount  map[string]bool   // the parents whose stat or children were touched since they last agreed
	removed  []string          // since takeRemoved
}

func newTree(root string) *tree {
	return &tree{
		root: root, znodes: map[string]Znode{}, children: map[string]map[string]bool{},
		reported: map[string]*Znode{}, recount: map[string]bool{},
	}
}

func (t *tree) has(znode string) bool {
	_, ok := t.znodes[znode]
	return ok
}

// includes reports whether the copy is to follow the data or the children of a znode.
func (t *tree) includes(key watchKey) bool {
	switch {
	case key.path == t.root:
		return true
	case t.isGroup:
		return key.kind == watchData && path.Dir(key.path) == t.root && !isKeep(path.Base(key.path))
	default:
		return t.root == "/" || strings.HasPrefix(key.path, t.root+"/")
	}
}

// lookUp returns a znode, or nil.
func (t *tree) lookUp(name string) *Znode {
	if znode, ok := t.znodes[name]; ok {
		return &znode
	}
	return nil
}

// touch precedes each change of a znode.
func (t *tree) touch(name string) {
	if _, ok := t.reported[name]; !ok {
		t.reported[name] = t.lookUp(name)
	}
}

// put stores a znode whose parent is in the copy. It reports whether the znode is new, even if its name is
// not.
func (t *tree) put(name string, znode Znode) (isNew bool) {
	t.touch(name)
	old, existed := t.znodes[name]
	isNew = !existed || old.Stat.Czxid != znode.Stat.Czxid
	if isNew {
		for child := range t.children[name] {
			t.remove(child)
		}
	}
	t.bytes += len(znode.Data) - len(old.Data)
	t.znodes[name] = znode
	t.recount[name] = true
	if parent := path.Dir(name); !existed && name != t.root {
		if t.children[parent] == nil {
			t.children[parent] = map[string]bool{}
		}
		t.children[parent][name], t.recount[parent] = true, true
	}
	return isNew
}

// setStat replaces a znode's stat, unless that belongs to other data than the copy has.
func (t *tree) setStat(name string, stat zk.Stat) bool {
	znode := t.znodes[name]
	if znode.Stat.Mzxid != stat.Mzxid {
		return false
	}
	t.put(name, Znode{Data: znode.Data, Stat: stat})
	return true
}

// setChildren removes the children that are gone, and returns the paths of those that have to be read.
func (t *tree) setChildren(dir string, names []string) (missing []string) {
	slices.Sort(names)
	for child := range t.children[dir] {
		if _, stays := slices.BinarySearch(names, path.Base(child)); !stays {
			t.remove(child)
		}
	}
	for _, name := range names {
		switch child := path.Join(dir, name); {
		case t.has(child):
		case t.includes(watchKey{child, watchData}):
			missing = append(missing, child)
		default:
			t.put(child, Znode{}) // It only has to be counted.
		}
	}
	return missing
}

// remove removes a znode and all below it, if they are in the copy.
func (t *tree) remove(name string) {
	t.removed = append(t.removed, name)
	if !t.has(name) {
		return
	}
	t.touch(name)
	for child := range t.children[name] {
		t.remove(child)
	}
	t.bytes -= len(t.znodes[name].Data)
	delete(t.znodes, name)
	delete(t.children, name)
	if name != t.root {
		delete(t.children[path.Dir(name)], name)
		t.recount[path.Dir(name)] = true
	}
}

func (t *tree) removeAll() {
	t.remove(t.root)
	t.removed = nil
}

func (t *tree) takeRemoved() (names []string) {
	names, t.removed = t.removed, nil
	return names
}

// takeMiscounted returns the parents whose stats count other children than the copy has. Each child with an
// unread change can explain a difference of one; such a parent is counted again in the next call.
func (t *tree) takeMiscounted(unread map[string]int) (dirs []string) {
	recount := t.recount
	t.recount = map[string]bool{}
	for dir := range recount {
		difference := int(t.znodes[dir].Stat.NumChildren) - len(t.children[dir])
		switch {
		case difference == 0 || !t.includes(watchKey{dir, watchChildren}):
		case max(difference, -difference) > unread[dir]:
			dirs = append(dirs, dir)
		default:
			t.recount[dir] = true
		}
	}
	slices.Sort(dirs)
	return dirs
}

// takeChanges returns the differences from the copy as it was at the last call.
func (t *tree) takeChanges() (changes []Change) {
	for _, name := range slices.Sorted(maps.Keys(t.reported)) {
		old, now := t.reported[name], t.lookUp(name)
		if !isSameZnode(old, now) {
			changes = append(changes, Change{Path: name, Old: old, New: now})
		}
	}
	t.reported = map[string]*Znode{}
	return changes
}

// isSameZnode reports whether a and b have the same stat and data, or are both nil.
func isSameZnode(a, b *Znode) bool {
	if a == b {
		return true
	}
	return a != nil && b != nil && a.Stat == b.Stat && bytes.Equal(a.Data, b.Data)
}

type treeSize struct{ znodes, bytes int }

func (t *tree) size() treeSize { return treeSize{len(t.znodes), t.bytes} }

// checkSize returns an error if the copy exceeds its limits by more than the allowance.
func (t *tree) checkSize(allowance treeSize) error {
	isTooLarge := len(t.znodes)-allowance.znodes > maxTreeZnodes || t.bytes-allowance.bytes > maxTreeBytes
	if isTooLarge && !t.isGroup {
		return fmt.Errorf("the tree exceeds %d znodes or %d MiB", maxTreeZnodes, maxTreeBytes>>20)
	}
	return nil
}

// members returns the members of a group, sorted by name.
func (t *tree) members() (members []Member) {
	for _, child := range slices.Sorted(maps.Keys(t.children[t.root])) {
		if name := path.Base(child); !isKeep(name) {
			members = append(members, Member{Name: name, Data: t.znodes[child].Data})
		}
	}
	return members
}
