package ztree

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/format/jute"
)

// model is a naive implementation of the tree: a map from paths to znodes, which each request changes
// immediately.
type model map[string]*modelNode

type modelNode struct {
	data                           string
	version, cversion, numChildren int32 // cversion counts the children ever created.
	owner                          int64
	czxid, mzxid, pzxid            Zxid
}

func newModel() model {
	m := model{}
	for _, p := range []string{"", systemPath, quotaPath, configPath} {
		m[p] = &modelNode{numChildren: map[string]int32{"": 1, systemPath: 2}[p]}
	}
	return m
}

func (m model) clone() model {
	out := model{}
	for p, n := range m {
		c := *n
		out[p] = &c
	}
	return out
}

// do executes one operation of a session. For a create it returns the final path.
func (m model) do(op jute.OpCode, body jute.Record, id SessionID, z Zxid) (string, jute.Code) {
	switch b := body.(type) {
	case *jute.CreateRequest:
		return m.create(op, b, id, z)
	case *jute.PathVersion:
		if op == jute.OpCheck {
			n := m[b.Path]
			if n == nil {
				return "", jute.NoNode
			}
			return "", checkModelVersion(n.version, b.Version)
		}
		return "", m.delete(b, z)
	case *jute.SetDataRequest:
		n := m[b.Path]
		if n == nil {
			return "", jute.NoNode
		}
		if code := checkModelVersion(n.version, b.Version); code != jute.OK {
			return "", code
		}
		n.data, n.version, n.mzxid = string(b.Data), n.version+1, z
		return "", jute.OK
	}
	panic("no such operation")
}

func checkModelVersion(have, want int32) jute.Code {
	if want != -1 && want != have {
		return jute.BadVersion
	}
	return jute.OK
}

func (m model) create(op jute.OpCode, b *jute.CreateRequest, id SessionID, z Zxid) (string, jute.Code) {
	parent, _ := splitPath(b.Path)
	p := m[parent]
	if p == nil {
		return "", jute.NoNode
	}
	path, owner := b.Path, int64(0)
	if b.Flags&2 != 0 {
		path += fmt.Sprintf("%010d", p.cversion)
	}
	if b.Flags&1 != 0 {
		owner = int64(id)
	}
	if op == jute.OpCreateContainer {
		owner = containerOwner
	}
	if m[path] != nil {
		return "", jute.NodeExists
	}
	if p.owner != 0 && p.owner != containerOwner {
		return "", jute.NoChildrenForEphemerals
	}
	p.cversion, p.numChildren, p.pzxid = p.cversion+1, p.numChildren+1, z
	m[path] = &modelNode{data: string(b.Data), owner: owner, czxid: z, mzxid: z, pzxid: z}
	return path, jute.OK
}

func (m model) delete(b *jute.PathVersion, z Zxid) jute.Code {
	parent, _ := splitPath(b.Path)
	n := m[b.Path]
	if n == nil {
		return jute.NoNode
	}
	if code := checkModelVersion(n.version, b.Version); code != jute.OK {
		return code
	}
	if n.numChildren > 0 {
		return jute.NotEmpty
	}
	delete(m, b.Path)
	m[parent].numChildren--
	m[parent].pzxid = z
	return jute.OK
}

func (m model) close(id SessionID, z Zxid) {
	for _, path := range slices.Sorted(maps.Keys(m)) {
		if m[path].owner == int64(id) {
			m.delete(&jute.PathVersion{Path: path, Version: -1}, z)
		}
	}
}

func (m model) String() string {
	var b strings.Builder
	for _, path := range slices.Sorted(maps.Keys(m)) {
		n := m[path]
		fmt.Fprintf(&b, "%s %q v%d cversion %d children %d owner %#x c%d m%d p%d\n", path, n.data, n.version, n.cversion, n.numChildren,
			n.owner, n.czxid, n.mzxid, n.pzxid)
	}
	return b.String()
}

// dump formats a view as model.String does.
func dump(v *View) string {
	m := model{}
	for path, d := range v.Nodes() {
		n, _ := v.Lookup(path)
		m[path] = &modelNode{
			data: string(d.Data), version: d.Stat.Version, cversion: d.Stat.Cversion, numChildren: int32(n.NumChildren()),
			owner: d.Stat.EphemeralOwner, czxid: d.Stat.Czxid, mzxid: d.Stat.Mzxid, pzxid: d.Stat.Pzxid,
		}
	}
	return m.String()
}

// harness sends the same requests to a tree and to the model. It plans several before it applies any.
type harness struct {
	tree     *Tree
	planner  *Planner
	sessions *Sessions
	model    model
	zxid     Zxid
	pending  []*jute.Txn
	want     []string // The expected code and path of each pending transaction.
	history  []*jute.Txn
	views    map[*View]string
}

func newHarness() *harness {
	m := &harness{
		tree: New(Config{Digest: true}), sessions: NewSessions(1, 0, 10), model: newModel(), views: map[*View]string{},
	}
	m.planner = NewPlanner(m.tree.View(), m.sessions)
	for id := range SessionID(2) {
		m.prep(id+1, jute.OpCreateSession, &jute.CreateSessionTxn{Timeout: 100}, "OK ")
	}
	m.applyAll()
	return m
}

func (m *harness) prep(id SessionID, op jute.OpCode, body jute.Record, want string) {
	m.zxid++
	txn := m.planner.Plan(&Request{Session: id, Op: op, Body: body, Owner: 1}, m.zxid, int64(m.zxid))
	m.pending, m.want = append(m.pending, txn), append(m.want, want)
}

func (m *harness) applyAll() (mismatch string) {
	for i, txn := range m.pending {
		r := m.tree.Apply(txn)
		if txn.Header.Zxid%3 == 0 { // In between, the planner works from an older view.
			m.planner.Rebase(m.tree.View())
		}
		if got := r.Code.String() + " " + r.Path; got != m.want[i] {
			return fmt.Sprintf("%v: got %s, the model has %s", txn.Header.Zxid, got, m.want[i])
		}
		if txn.Digest != nil && txn.Digest.Tree != m.tree.Digest() {
			return fmt.Sprintf("%v: planned digest %#x, applied %#x", txn.Header.Zxid, txn.Digest.Tree, m.tree.Digest())
		}
	}
	m.history = append(m.history, m.pending...)
	m.pending, m.want = nil, nil
	return ""
}

func genOp(t *rapid.T) (jute.OpCode, jute.Record) {
	path := rapid.StringMatching(`/[abc](/[ab](/[a])?)?`).Draw(t, "path")
	data := []byte(rapid.StringMatching(`[x-z]{0,3}`).Draw(t, "data"))
	version := rapid.Int32Range(-1, 2).Draw(t, "version")
	switch rapid.IntRange(0, 9).Draw(t, "op") {
	case 0, 1, 2, 3, 4:
		flags := rapid.Int32Range(0, 3).Draw(t, "flags")
		return jute.OpCreate, &jute.CreateRequest{Path: path, Data: data, ACL: jute.OpenACL(), Flags: flags}
	case 5:
		return jute.OpCreateContainer, &jute.CreateRequest{Path: path, ACL: jute.OpenACL(), Flags: jute.FlagContainer}
	case 6, 7:
		return jute.OpDelete, &jute.PathVersion{Path: path, Version: version}
	case 8:
		return jute.OpSetData, &jute.SetDataRequest{Path: path, Data: data, Version: version}
	}
	return jute.OpCheck, &jute.PathVersion{Path: path, Version: version}
}

func (m *harness) singleOp(t *rapid.T) {
	op, body := genOp(t)
	if op == jute.OpCheck {
		m.multi(t)
		return
	}
	id := SessionID(rapid.IntRange(1, 2).Draw(t, "session"))
	path, code := m.model.do(op, body, id, m.zxid+1)
	m.prep(id, op, body, code.String()+" "+path)
}

func (m *harness) multi(t *rapid.T) {
	id := SessionID(rapid.IntRange(1, 2).Draw(t, "session"))
	r := &jute.MultiRequest{}
	after := m.model.clone()
	failed := false
	for range rapid.IntRange(0, 4).Draw(t, "ops") {
		op, body := genOp(t)
		r.Ops = append(r.Ops, jute.Op{Type: op, Body: body})
		if !failed {
			_, code := after.do(op, body, id, m.zxid+1)
			failed = code != jute.OK
		}
	}
	if !failed {
		m.model = after
	}
	m.prep(id, jute.OpMulti, r, "OK ")
}

func (m *harness) closeSession(t *rapid.T) {
	id := SessionID(rapid.IntRange(1, 2).Draw(t, "session"))
	m.model.close(id, m.zxid+1)
	m.prep(id, jute.OpCloseSession, nil, "OK ")
	m.applyAll()
	m.sessions.Remove(id)
	m.prep(id, jute.OpCreateSession, &jute.CreateSessionTxn{Timeout: 100}, "OK ")
}

// The tree matches the model, however many requests are planned ahead, and views never change. A snapshot and
// the log after it give the same tree, even if the replay starts before the snapshot.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newHarness()
		t.Repeat(map[string]func(*rapid.T){
			"one":   m.singleOp,
			"two":   m.singleOp,
			"multi": m.multi,
			"close": func(t *rapid.T) {
				if s := m.applyAll(); s != "" {
					t.Fatal(s)
				}
				m.closeSession(t)
			},
			"apply": func(t *rapid.T) {
				if s := m.applyAll(); s != "" {
					t.Fatal(s)
				}
				v := m.tree.View()
				if diff := cmp.Diff(m.model.String(), dump(v)); diff != "" {
					t.Fatalf("the tree differs from the model (-model +tree):\n%s", diff)
				}
				m.views[v] = dump(v)
			},
		})
		if s := m.applyAll(); s != "" {
			t.Fatal(s)
		}
		m.checkViewsAndSnapshots(t)
	})
}

func (m *harness) checkViewsAndSnapshots(t *rapid.T) {
	end := m.tree.View()
	for v, was := range m.views {
		if diff := cmp.Diff(was, dump(v)); diff != "" {
			t.Fatalf("a view changed:\n%s", diff)
		}
		from := rapid.IntRange(0, len(m.history)).Draw(t, "from")
		for _, first := range []int{int(v.Zxid()), min(from, int(v.Zxid()))} {
			reloaded := reload(t, v)
			for _, txn := range m.history[first:] {
				reloaded.Apply(txn)
			}
			if diff := cmp.Diff(dump(end), dump(reloaded.View())); diff != "" {
				t.Fatalf("snapshot at %v, log from %d:\n%s", v.Zxid(), first, diff)
			}
			if reloaded.Digest() != end.Digest() || reloaded.View().NodeCount() != end.NodeCount() ||
				reloaded.View().DataSize() != end.DataSize() || reloaded.View().EphemeralCount() != end.EphemeralCount() {
				t.Fatalf("snapshot at %v, log from %d: the totals differ", v.Zxid(), first)
			}
		}
	}
}

// reload builds a tree from a view, as saving and loading a snapshot would.
func reload(t *rapid.T, v *View) *Tree {
	l := NewLoader(*v.cfg)
	for id, timeout := range v.Sessions() {
		l.Session(id, timeout)
	}
	for key, acl := range v.ACLs() {
		l.ACL(key, acl)
	}
	for path, n := range v.Nodes() {
		if err := l.Node(path, &n); err != nil {
			t.Fatal(err)
		}
	}
	tree, err := l.Finish(v.Zxid())
	if err != nil {
		t.Fatal(err)
	}
	if tree.Digest() != v.Digest() {
		t.Fatalf("reloaded: digest %#x, was %#x", tree.Digest(), v.Digest())
	}
	return tree
}
