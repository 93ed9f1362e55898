package ztree

import (
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func dataNode(data string) *jute.DataNode { return &jute.DataNode{Data: []byte(data), ACL: openACLKey} }

func TestLoad_RefusesInvalidTrees(t *testing.T) {
	for _, c := range []struct {
		paths []string
		want  string
	}{
		{[]string{"/a"}, "before the root"},
		{[]string{"", "a"}, "before the root"},
		{[]string{"", ""}, "appears twice"},
		{[]string{"", "/a/b"}, "before its parent"},
		{[]string{"", "/a", "/a"}, "appears twice"},
		{[]string{"", "/a", "/a/"}, "before its parent"},
		{nil, "no root znode"},
		{[]string{"/"}, "no root znode"},
	} {
		l := NewLoader(Config{})
		var err error
		for _, p := range c.paths {
			if err = l.Node(p, dataNode("")); err != nil {
				break
			}
		}
		if err == nil {
			_, err = l.Finish(1)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("loading %q = %v; want an error with %q", c.paths, err, c.want)
		}
	}
}

// Loading creates the system znodes that old snapshots lack, and recounts quotas. An ACL that a fuzzy
// snapshot lacks denies everything until the log supplies it.
func TestLoad_CompletesOldAndFuzzySnapshots(t *testing.T) {
	l := NewLoader(Config{Digest: true})
	l.Session(5, 4000)
	l.ACL(3, []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}}})
	l.ACL(4, nil)
	for path, acl := range map[string]int64{"": -1} {
		n := dataNode("")
		n.ACL = acl
		if err := l.Node(path, n); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range []struct {
		path, data string
		acl        int64
	}{
		{"/zookeeper", "", -1},
		{"/zookeeper/quota", "", -1},
		{"/zookeeper/quota/a", "", -1},
		{"/zookeeper/quota/a/zookeeper_limits", "count=9,bytes=9", -1},
		{"/zookeeper/quota/a/zookeeper_stats", "count=1,bytes=77", -1},
		{"/a", "12", -1},
		{"/a/b", "345", 3},
		{"/lost", "x", 9},
		{"/null", "y", 4},
	} {
		d := dataNode(n.data)
		d.ACL = n.acl
		if err := l.Node(n.path, d); err != nil {
			t.Fatal(err)
		}
	}
	tree, err := l.Finish(0x70)
	if err != nil {
		t.Fatal(err)
	}
	v := tree.View()
	if n, ok := v.Lookup(configPath); !ok || len(n.ACL()) != 1 || n.ACL()[0].Perms != jute.PermRead {
		t.Errorf("Lookup(%s) found it: %t; want a znode whose ACL is one entry that permits only reading",
			configPath, ok)
	}
	if n, _ := v.Lookup("/zookeeper/quota/a/zookeeper_stats"); string(n.Data()) != "count=2,bytes=5" {
		t.Errorf("the recounted usage is %q", n.Data())
	}
	ids := []jute.ID{{Scheme: "digest", ID: "u:p"}}
	for path, want := range map[string]jute.Code{"/lost": jute.NoAuth, "/null": jute.OK, "/a/b": jute.OK, "/x": jute.NoNode} {
		if _, code := v.Read(path, ids); code != want {
			t.Errorf("Read(%s) = %v; want %v", path, code, want)
		}
	}
	if _, _, code := v.ReadACL("/lost", ids); code != jute.NoAuth {
		t.Errorf("/lost: %v", code)
	}
	// The replay starts before the end of the snapshot. It creates the existing znode again, with its ACL.
	tree.Apply(&jute.Txn{
		Header: jute.TxnHeader{Zxid: 0x6f, Type: jute.OpCreate},
		Body:   &jute.CreateTxn{Path: "/lost", ACL: jute.OpenACL(), ParentCVersion: -1},
	})
	if _, code := tree.View().Read("/lost", ids); code != jute.OK || tree.Zxid() != 0x70 {
		t.Errorf("/lost: %v, zxid %v", code, tree.Zxid())
	}
	if aclCount(v) != 2 || v.SessionCount() != 1 { // Key 3, which /zookeeper/config shares, and the empty ACL of key 4.
		var keys []int64
		for key := range v.ACLs() {
			keys = append(keys, key)
		}
		t.Errorf("%d ACLs with the keys %v, %d sessions", aclCount(v), keys, v.SessionCount())
	}
}

// The TTL encoding of ZooKeeper 3.5.3 is recognized only if it is enabled.
func TestTTLEncodingOf353(t *testing.T) {
	const old = int64(-1<<63 | 5000)
	for _, c := range []struct {
		k     ephemeralTypes
		owner int64
		ttl   int64
		sess  SessionID
	}{
		{ephemeralTypes{true, false}, ttlOwnerPrefix | 5000, 5000, 0},
		{ephemeralTypes{true, false}, old, 0, SessionID(old)},
		{ephemeralTypes{true, true}, old, 5000, 0},
		{ephemeralTypes{false, false}, ttlOwnerPrefix | 5000, 0, SessionID(ttlOwnerPrefix | 5000)},
		{ephemeralTypes{true, true}, containerOwner, 0, 0},
		{ephemeralTypes{true, false}, 7, 0, 7},
		{ephemeralTypes{}, 0, 0, 0},
	} {
		ttl, ok := c.k.ttl(c.owner)
		if ttl != c.ttl || ok != (c.ttl > 0) || c.k.sessionOf(c.owner) != c.sess {
			t.Errorf("%+v, %x: %d, session %v", c.k, uint64(c.owner), ttl, c.k.sessionOf(c.owner))
		}
	}
}

// Replaying transactions that a fuzzy snapshot already partly includes converges to the same tree.
func TestReplayOverFuzzySnapshot(t *testing.T) {
	tree := New(Config{Digest: true})
	apply := func(zxid Zxid, op jute.OpCode, body jute.Record) *Result {
		return tree.Apply(&jute.Txn{Header: jute.TxnHeader{Zxid: zxid, Type: op, ClientID: 3, Time: int64(zxid)}, Body: body})
	}
	apply(1, jute.OpCreate, &jute.CreateTxn{Path: "/p", ParentCVersion: 1})
	for _, c := range []struct {
		name string
		op   jute.OpCode
		body jute.Record
		want jute.Code
	}{
		{"create below a deleted parent", jute.OpCreate, &jute.CreateTxn{Path: "/gone/x"}, jute.NoNode},
		{"create without a slash", jute.OpCreate, &jute.CreateTxn{Path: "x"}, jute.BadArguments},
		{"create with an empty name", jute.OpCreate, &jute.CreateTxn{Path: "/p/"}, jute.NoNode},
		{"create again", jute.OpCreate2, &jute.CreateTxn{Path: "/p", ParentCVersion: 1}, jute.NodeExists},
		{"delete a deleted znode", jute.OpDelete, &jute.DeleteTxn{Path: "/p/x"}, jute.NoNode},
		{"delete below a deleted parent", jute.OpDelete, &jute.DeleteTxn{Path: "/gone/x"}, jute.NoNode},
		{"delete the root", jute.OpDelete, &jute.DeleteTxn{Path: "/"}, jute.NoNode},
		{"setData on a deleted znode", jute.OpSetData, &jute.SetDataTxn{Path: "/gone"}, jute.NoNode},
		{"setACL on a deleted znode", jute.OpSetACL, &jute.SetACLTxn{Path: "/gone"}, jute.NoNode},
		{"an error", jute.OpError, &jute.ErrorTxn{Err: jute.NoAuth}, jute.NoAuth},
		{"create with an invalid TTL", jute.OpCreateTTL, &jute.CreateTTLTxn{Path: "/plain", TTL: -5}, jute.OK},
	} {
		if r := apply(tree.Zxid()+1, c.op, c.body); r.Code != c.want {
			t.Errorf("%s: Apply() = %v; want %v", c.name, r.Code, c.want)
		}
	}
	v := tree.View()
	if n, _ := v.Lookup("/p"); n.Stat().Pzxid != 6 || n.Stat().EphemeralOwner != 0 {
		t.Errorf("/p: %+v", n.Stat())
	}
	if n, _ := v.Lookup("/plain"); n.n.ephemeralOwner != 0 || n.NumChildren() != 0 || n.DataLen() != 0 {
		t.Errorf("/plain: %+v", n.Stat())
	}
	// If the snapshot already has children that were created later, deleting the parent removes them too.
	apply(20, jute.OpCreate, &jute.CreateTxn{Path: "/p/a", ParentCVersion: 1, Ephemeral: true})
	apply(21, jute.OpCreate, &jute.CreateTxn{Path: "/p/b", Data: []byte("x"), ParentCVersion: 2})
	before := tree.View()
	apply(2, jute.OpDelete, &jute.DeleteTxn{Path: "/p"})
	v = tree.View()
	if v.NodeCount() != before.NodeCount()-3 || v.EphemeralCount() != 0 || tree.Zxid() != 21 {
		t.Errorf("%d nodes, %d before; zxid %v", v.NodeCount(), before.NodeCount(), tree.Zxid())
	}
	again := New(Config{Digest: true})
	again.Apply(&jute.Txn{
		Header: jute.TxnHeader{Zxid: 12, Type: jute.OpCreateTTL, Time: 12},
		Body:   &jute.CreateTTLTxn{Path: "/plain", ParentCVersion: 1},
	})
	again.updatePath("", func(n *node) { n.pzxid = v.root.pzxid })
	if again.Digest() != tree.Digest() {
		t.Errorf("digest %x, but %x for an equal tree:\n%s\n%s", tree.Digest(), again.Digest(), dump(v), dump(again.View()))
	}
}

// A very long name does not stay in memory after its znode is deleted, although its path was used to change
// the parent.
func TestDeletedLongNamesAreFreed(t *testing.T) {
	const parents, long = 64, 1 << 18
	tree := New(Config{})
	zxid := Zxid(0)
	apply := func(op jute.OpCode, body jute.Record) {
		zxid++
		if r := tree.Apply(&jute.Txn{Header: jute.TxnHeader{Zxid: zxid, Type: op}, Body: body}); r.Code != jute.OK {
			t.Fatalf("Apply(%v) = %v; want OK", op, r.Code)
		}
		tree.View() // This makes the next change copy the nodes on its path.
	}
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	for i := range parents {
		parent := "/n" + strconv.Itoa(i)
		apply(jute.OpCreate, &jute.CreateTxn{Path: parent, ACL: jute.OpenACL(), ParentCVersion: -1})
		child := parent + "/" + strings.Repeat("x", long)
		apply(jute.OpCreate, &jute.CreateTxn{Path: child, ACL: jute.OpenACL(), ParentCVersion: -1})
		apply(jute.OpDelete, &jute.DeleteTxn{Path: child})
	}
	if after := heap(); after > before+8*long {
		t.Errorf("%d bytes stay in memory for %d nodes without data", after-before, parents)
	}
	runtime.KeepAlive(tree)
}

// Apache's snapshot lacks the ACLs that were first used while it was written (ZOOKEEPER-4689). Their keys
// must not be confused with those that the tree gives to other ACLs.
func TestLoad_ACLsMissingFromAFuzzySnapshotDisplaceNoOthers(t *testing.T) {
	aclOf := func(user string) []jute.ACL {
		return []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "digest", ID: user + ":x"}}}
	}
	l := NewLoader(Config{})
	l.ACL(1, aclOf("old"))
	for _, n := range []struct {
		path string
		key  int64
	}{{"", openACLKey}, {"/first", 2}, {"/old", 1}, {"/second", 3}} {
		if err := l.Node(n.path, &jute.DataNode{ACL: n.key}); err != nil {
			t.Fatal(err)
		}
	}
	tree, err := l.Finish(10)
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"first", "second"} {
		tree.Apply(&jute.Txn{
			Header: jute.TxnHeader{Zxid: Zxid(11 + i), Type: jute.OpCreate},
			Body:   &jute.CreateTxn{Path: "/" + name, ACL: aclOf(name), ParentCVersion: -1},
		})
	}
	// The next snapshot is written from these two sequences.
	table := maps.Collect(tree.View().ACLs())
	nodes := maps.Collect(tree.View().Nodes())
	for _, name := range []string{"first", "old", "second"} {
		if got := table[nodes["/"+name].ACL]; !slices.Equal(got, aclOf(name)) {
			t.Errorf("the next snapshot gives /%s the ACL %v, want %v", name, got, aclOf(name))
		}
	}
}
