package ztree

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/kalda/kalda/internal/format/jute"
)

// Every tree has these znodes.
const (
	systemPath = "/zookeeper"
	quotaPath  = "/zookeeper/quota"
	configPath = "/zookeeper/config"
)

// Tree is the state that transactions change. Only one goroutine may use it.
type Tree struct {
	cfg            Config
	ephemeralTypes ephemeralTypes // It tells ephemeral, container and TTL znodes apart.
	aclChecker     aclChecker

	root       *node
	generation uint32 // Nodes of this generation are in no View. Each new View starts the next one.
	zxid       Zxid
	digest     uint64

	nodeCount      int   // The number of znodes, including the root.
	ephemeralCount int   // The number of znodes that a session owns.
	dataSize       int64 // The total length of all paths and data.
	overhead       int64 // The estimated memory of the tree, less dataSize and padding.
	padding        int64 // What the allocator adds to the data.
	quotaNodeCount int   // The number of znodes below /zookeeper/quota.

	acls      aclTable
	aclsByKey cowMap[int64, *aclEntry]
	sessions  cowMap[SessionID, int32]
	// ephemeralIndex holds the ephemeral, container and TTL znodes, by ephemeralIndexKey.
	ephemeralIndex cowMap[string, struct{}]

	cachedView       *View  // The latest View, or nil if the tree has changed since.
	peek             View   // The View that Peek returns.
	result           Result // The result of the latest change.
	digestCalculator digestCalculator
	scratch          []byte
}

// maxGeneration is the largest generation that node.generationAndFlags can hold.
const maxGeneration = math.MaxUint32 >> 1

// New returns a tree with only the root, /zookeeper and its two children.
func New(cfg Config) *Tree {
	t := newTree(cfg)
	t.insert("", &node{generationAndFlags: t.currentGenerationBits(), acl: t.acls.open})
	t.insert(systemPath, &node{generationAndFlags: t.currentGenerationBits(), acl: t.acls.open})
	t.insert(quotaPath, &node{generationAndFlags: t.currentGenerationBits(), acl: t.acls.open})
	t.insert(configPath, t.newConfigNode())
	return t
}

// newConfigNode returns the znode /zookeeper/config. Only a super user may change it, and its aversion is -1.
func (t *Tree) newConfigNode() *node {
	readOnly := []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}}}
	return &node{
		generationAndFlags: t.currentGenerationBits(), aversion: -1, acl: t.acquireACL(readOnly),
	}
}

func newTree(cfg Config) *Tree {
	return &Tree{
		cfg: cfg, ephemeralTypes: ephemeralTypes{cfg.ExtendedTypes, cfg.Emulate353TTL},
		aclChecker:       newACLChecker(&cfg),
		digestCalculator: digestCalculator{enabled: cfg.Digest}, acls: newACLTable(),
		aclsByKey: newCowMap[int64, *aclEntry](),
		sessions:  newCowMap[SessionID, int32](), ephemeralIndex: newCowMap[string, struct{}](),
	}
}

// Config returns the configuration that the tree was created with.
func (t *Tree) Config() Config { return t.cfg }

// Zxid returns the zxid of the last transaction that was applied.
func (t *Tree) Zxid() Zxid { return t.zxid }

// Digest returns the tree's current digest.
func (t *Tree) Digest() uint64 { return t.digest }

// SetZxid sets the last zxid without a transaction, at the start of a new epoch.
func (t *Tree) SetZxid(zxid Zxid) { t.zxid, t.cachedView = zxid, nil }

// View returns an immutable view of the current state, in O(1).
func (t *Tree) View() *View {
	if t.cachedView != nil {
		return t.cachedView
	}
	t.cachedView = &View{
		cfg: &t.cfg, ephemeralTypes: &t.ephemeralTypes, aclChecker: &t.aclChecker, root: t.root, zxid: t.zxid,
		digest:    t.digest,
		nodeCount: t.nodeCount, ephemeralCount: t.ephemeralCount, dataSize: t.dataSize, overhead: t.overhead,
		padding: t.padding, quotaNodeCount: t.quotaNodeCount,
		acls: t.aclsByKey.share(), sessions: t.sessions.share(), ephemeralIndex: t.ephemeralIndex.share(),
	}
	t.peek = *t.cachedView // An older root there would keep every znode that has been replaced since.
	t.generation++
	if t.generation == maxGeneration {
		t.restartGenerations()
	}
	return t.cachedView
}

// Peek returns the current state for the tree's own goroutine. The result is valid until the next change of
// the tree. Unlike View, Peek starts no new generation, so the next change need not copy nodes because of it.
func (t *Tree) Peek() *View {
	if t.cachedView != nil {
		return t.cachedView
	}
	t.peek = View{
		cfg: &t.cfg, ephemeralTypes: &t.ephemeralTypes, aclChecker: &t.aclChecker, root: t.root, zxid: t.zxid,
		digest:    t.digest,
		nodeCount: t.nodeCount, ephemeralCount: t.ephemeralCount, dataSize: t.dataSize, overhead: t.overhead,
		padding: t.padding, quotaNodeCount: t.quotaNodeCount,
		acls: t.aclsByKey.m, sessions: t.sessions.m, ephemeralIndex: t.ephemeralIndex.m,
	}
	return &t.peek
}

// restartGenerations copies the whole tree, so that the generations can start again at 1. That is needed once
// in two billion views.
func (t *Tree) restartGenerations() {
	t.generation = 1
	t.root = copySubtree(t.root)
}

// copySubtree copies a node and all its descendants into generation 0.
func copySubtree(n *node) *node {
	c := *n
	c.generationAndFlags &= nullDataBit
	if n.children != nil {
		c.children = &childMap{m: n.children.m.Copy()}
		n.children.m.Scan(func(name string, k *node) bool {
			c.children.m.Set(name, copySubtree(k))
			return true
		})
	}
	return &c
}

// currentGenerationBits returns the value of node.generationAndFlags for a new node: the current generation,
// and no flag.
func (t *Tree) currentGenerationBits() uint32 { return t.generation << 1 }

func (t *Tree) isMutable(n *node) bool { return n.generationAndFlags>>1 == t.generation }

// mutableCopy returns a copy of n in the current generation.
func (t *Tree) mutableCopy(n *node) *node {
	c := *n
	c.generationAndFlags = t.currentGenerationBits() | n.generationAndFlags&nullDataBit
	return &c
}

// mutableNode returns the znode at path for changing, or nil. It copies the znode and its ancestors into the
// current generation where necessary.
func (t *Tree) mutableNode(path string) *node {
	if !t.isMutable(t.root) {
		t.root = t.mutableCopy(t.root)
	}
	n, rest := t.root, pathKey(path)
	if rest != "" && rest[0] != '/' {
		return nil
	}
	for n != nil && rest != "" {
		var name string
		name, rest = cutFirstName(rest)
		c := n.child(name)
		if c != nil && !t.isMutable(c) {
			c = t.mutableCopy(c)
			if len(path) > len(name)+maxPinnedBytes {
				name = cloneString(name)
			}
			t.mutableChildren(n).m.Set(name, c)
		}
		n = c
	}
	return n
}

// replaceWithCopy is like mutableNode, but always copies the znode. That takes one search of the parent's
// children instead of two. It is faster for a znode that exists and is of an older generation, because such a
// znode must be copied anyway.
func (t *Tree) replaceWithCopy(path string) *node {
	if pathKey(path) == "" {
		return t.mutableNode(path)
	}
	parentPath, name := splitPath(path)
	parent := t.mutableNode(parentPath)
	if parent == nil {
		return nil
	}
	if len(path) > len(name)+maxPinnedBytes {
		name = cloneString(name)
	}
	children, n := t.mutableChildren(parent), &node{}
	old, ok := children.m.Set(name, n)
	if !ok {
		children.m.Delete(name)
		return nil
	}
	*n = *old
	n.generationAndFlags = t.currentGenerationBits() | old.generationAndFlags&nullDataBit
	return n
}

// cutFirstName splits off the first name of a path: "/a/b" gives "a" and "/b".
func cutFirstName(path string) (name, rest string) {
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			return path[1:i], path[i:]
		}
	}
	return path[1:], ""
}

// mutableChildren returns the children of n for changing. n must be of the current generation.
func (t *Tree) mutableChildren(n *node) *childMap {
	switch {
	case n.children == nil:
		n.children = &childMap{generation: t.generation, m: newChildTree()}
		t.overhead += parentBytes
	case n.children.generation != t.generation:
		n.children = &childMap{generation: t.generation, m: n.children.m.Copy()}
	}
	return n.children
}

// insert adds a new znode at path. Its parent must exist.
func (t *Tree) insert(path string, n *node) {
	if path == "" {
		t.root = n
	} else {
		parent, name := splitPath(path)
		t.mutableChildren(t.mutableNode(parent)).m.Set(cloneString(name), n)
	}
	t.updateTotals(path, n, 1)
}

// remove deletes a znode and its descendants. A deleted znode can have descendants only in a replay over a
// fuzzy snapshot.
func (t *Tree) remove(path string, n *node) {
	parent, name := splitPath(path)
	t.mutableChildren(t.mutableNode(parent)).m.Delete(name)
	if n.numChildren() == 0 {
		t.updateTotals(path, n, -1)
		t.releaseACL(n.acl)
		return
	}
	n.walk([]byte(path), func(path []byte, n *node) bool {
		t.updateTotals(string(path), n, -1)
		t.releaseACL(n.acl)
		return true
	})
}

// updateTotals updates the counters, the digest and ephemeralIndex. delta is 1 for a znode that is added, and
// -1 for a znode that is removed.
func (t *Tree) updateTotals(path string, n *node, delta int) {
	t.nodeCount += delta
	t.dataSize += int64(delta) * int64(len(path))
	t.countData(n.data.size, delta)
	t.overhead += int64(delta) * overheadOf(path, n)
	if strings.HasPrefix(path, quotaPath+"/") {
		t.quotaNodeCount += delta
	}
	if delta > 0 {
		t.digest += t.digestCalculator.nodeDigestCached(path, n)
	} else {
		t.digest -= t.digestCalculator.nodeDigest(path, n)
	}
	if n.ephemeralOwner == 0 {
		return
	}
	if t.ephemeralTypes.sessionOf(n.ephemeralOwner) != 0 {
		t.ephemeralCount += delta
	}
	if delta > 0 {
		t.ephemeralIndex.mutable().Set(ephemeralIndexKey(n.ephemeralOwner, path), struct{}{})
	} else {
		t.ephemeralIndex.mutable().Delete(ephemeralIndexKey(n.ephemeralOwner, path))
	}
}

// ephemeralIndexKey returns a key that sorts by owner as a signed number, and then by path. Containers and
// TTL znodes, whose owner values are negative, therefore come before the znodes of sessions with positive
// ids.
func ephemeralIndexKey(owner int64, path string) string {
	b := make([]byte, 0, 8+len(path))
	return string(append(binary.BigEndian.AppendUint64(b, sortableOwner(owner)), path...))
}

func sortableOwner(owner int64) uint64 { return uint64(owner) ^ 1<<63 }

func splitEphemeralIndexKey(key string) (owner int64, path string) {
	return int64(binary.BigEndian.Uint64([]byte(key[:8])) ^ 1<<63), key[8:]
}

// updatePath calls change on the existing znode at path, and keeps the digest and the data size up to date.
// change must not alter the owner.
func (t *Tree) updatePath(path string, change func(n *node)) *node {
	n := t.mutableNode(path)
	t.updateNode(path, n, change)
	return n
}

// updateNode is updatePath for a znode that is already mutable.
func (t *Tree) updateNode(path string, n *node, change func(n *node)) {
	t.digest -= t.digestCalculator.nodeDigest(path, n)
	t.countData(n.data.size, -1)
	change(n)
	t.countData(n.data.size, 1)
	t.digest += t.digestCalculator.nodeDigestCached(path, n)
}

// SetConfigZnode writes the ensemble's membership to /zookeeper/config on this server only, without a
// transaction. version is the membership's version, and becomes the znode's mzxid.
func (t *Tree) SetConfigZnode(data []byte, version Zxid) {
	t.cachedView = nil
	if lookup(t.root, configPath) == nil {
		return
	}
	t.updatePath(configPath, func(n *node) {
		n.setData(data)
		n.version, n.mzxid = -1, version
	})
}
