package ztree

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/format/jute"
)

// formatEvents returns the type and the path of each event.
func formatEvents(events []jute.WatcherEvent) (out []string) {
	for _, e := range events {
		out = append(out, e.Type.String()+" "+e.Path)
	}
	return out
}

func createOpen(path string) *jute.CreateRequest {
	return &jute.CreateRequest{Path: path, ACL: jute.OpenACL()}
}

// After setWatches, a reconnected client gets the events that it missed, in the order of its lists, and its
// other watches are registered again.
func TestRestoreWatches(t *testing.T) {
	m := newHarness()
	ids := []jute.ID{{Scheme: "ip", ID: "10.0.0.1"}}
	for _, path := range []string{"/old", "/changed", "/parent", "/still"} {
		m.prep(1, jute.OpCreate, createOpen(path), "OK "+path)
	}
	secret := createOpen("/secret")
	secret.ACL = []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "ip", ID: "10.9.9.9"}}}
	m.prep(1, jute.OpCreate, secret, "OK /secret")
	m.applyAll()
	seen := m.zxid
	m.prep(1, jute.OpSetData, &jute.SetDataRequest{Path: "/changed", Version: -1}, "OK ")
	m.prep(1, jute.OpCreate, createOpen("/parent/child"), "OK /parent/child")
	m.prep(1, jute.OpCreate, createOpen("/new"), "OK /new")
	m.applyAll()

	w := NewWatches()
	got := formatEvents(w.Restore(7, m.tree.View(), &jute.SetWatches{
		RelativeZxid: seen,
		Data:         []string{"/old", "/changed", "/gone", "/secret"},
		Exist:        []string{"/new", "/absent", "/secret"},
		Child:        []string{"/parent", "/still", "/gone"},
		Persistent:   []string{"/changed"}, PersistentRecursive: []string{"/"},
	}, ids))
	want := []string{
		"NodeDataChanged /changed", "NodeDeleted /gone", "NodeCreated /new", "NodeChildrenChanged /parent",
		"NodeDeleted /gone",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	for _, c := range []struct {
		path string
		kind jute.WatcherType
		want jute.Code
	}{
		{"/old", jute.WatcherData, jute.OK},
		{"/secret", jute.WatcherData, jute.OK}, // It had not changed.
		{"/changed", jute.WatcherData, jute.NoWatcher},
		{"/changed", jute.WatcherPersistent, jute.OK},
		{"/absent", jute.WatcherData, jute.OK},
		{"/new", jute.WatcherAny, jute.NoWatcher},
		{"/still", jute.WatcherChildren, jute.OK},
		{"/parent", jute.WatcherChildren, jute.NoWatcher},
		{"/", jute.WatcherPersistentRecursive, jute.OK},
		{"/", jute.WatcherPersistent, jute.NoWatcher},
		{"/", 77, jute.MarshallingError},
	} {
		if code := w.Check(7, c.path, c.kind); code != c.want {
			t.Errorf("%s, type %d: %v", c.path, c.kind, code)
		}
	}
	if w.Count() != 7 || w.WatchedPathCount(7) != 6 || w.WatchedPathCount(8) != 0 { // a persistent watch is in both of Apache's tables
		t.Errorf("%d watches, %d and %d paths", w.Count(), w.WatchedPathCount(7), w.WatchedPathCount(8))
	}
}

// ByPath lists the watchers of each znode for the four-letter words, and follows their removal.
func TestWatchLists(t *testing.T) {
	w := NewWatches()
	w.Add(2, "/a", WatchData)
	w.Add(1, "/a", WatchPersistent)
	w.Add(1, "/b", WatchChild) // ByPath does not list child watches.
	w.Add(3, "", WatchRecursive)
	w.Add(3, "/a", WatchChild|WatchData)
	if got, want := maps.Collect(w.ByPath()), map[string][]WatcherID{"/": {3}, "/a": {1, 2, 3}, "/b": nil}; !cmp.Equal(got, want) {
		t.Errorf("by path %v", got)
	}
	for range w.ByPath() {
		break
	}
	if w.Remove(1, "/a", jute.WatcherData) != jute.NoWatcher || w.Remove(1, "/a", jute.WatcherPersistent) != jute.OK ||
		w.Remove(1, "/a", jute.WatcherAny) != jute.NoWatcher || w.Remove(9, "/a", jute.WatcherAny) != jute.NoWatcher {
		t.Error("Remove removed a missing watch, or failed to remove an existing one")
	}
	w.DropSome(3, math.MaxInt)
	w.DropSome(99, math.MaxInt)
	if got, want := maps.Collect(w.ByPath()), map[string][]WatcherID{"/a": {2}, "/b": nil}; !cmp.Equal(got, want) {
		t.Errorf("after 3 left: %v", got)
	}
	w.DropSome(2, math.MaxInt)
	w.DropSome(1, math.MaxInt)
	if w.Count() != 0 || w.recursiveCount != 0 || len(w.paths) != 0 || len(w.byID) != 0 {
		t.Errorf("left behind: %+v", w)
	}
}

// A connection's watches can be removed in steps, and the counts are right after each step.
func TestDropSome(t *testing.T) {
	w := NewWatches()
	for i := range 25 {
		path := "/" + string(rune('a'+i))
		w.Add(1, path, WatchData)
		w.Add(2, path, WatchRecursive)
	}
	for steps, want := range []int{40, 30, 25} {
		if more := w.DropSome(1, 10); more != (steps < 2) || w.Count() != want || w.WatchedPathCount(1) != want-25 {
			t.Errorf("step %d: more %v, %d watches, %d of them 1's", steps, more, w.Count(), w.WatchedPathCount(1))
		}
	}
	if w.DropSome(1, 10) || w.WatchedPathCount(2) != 25 || w.recursiveCount != 25 {
		t.Errorf("connection 2 has %d watches left", w.WatchedPathCount(2))
	}
}

// A request's path aliases its frame, which the next request overwrites. Removing one watcher must not make
// that path the key for the remaining ones.
func TestWatchPathsAreCopied(t *testing.T) {
	w := NewWatches()
	frame := jute.AppendString(nil, "/a")
	path := func() string {
		d := jute.NewDecoder(frame, 0)
		d.Alias(true)
		return d.Path()
	}
	w.Add(1, path(), WatchData)
	w.Add(2, path(), WatchPersistent)
	w.Add(3, path(), WatchData|WatchPersistent)
	if w.Remove(1, path(), jute.WatcherData) != jute.OK || w.Remove(3, path(), jute.WatcherData) != jute.OK {
		t.Fatal("nothing to remove")
	}
	copy(frame[4:], "/b")
	for _, id := range []WatcherID{2, 3} {
		if w.Check(id, "/a", jute.WatcherPersistent) != jute.OK {
			t.Errorf("%d no longer watches /a", id)
		}
		w.DropSome(id, math.MaxInt)
	}
	if w.Count() != 0 || len(w.paths) != 0 {
		t.Errorf("left behind: %+v", w)
	}
}

// Events call the root "/", even if the client watched it as "".
func TestWatchOfRoot(t *testing.T) {
	m := newHarness()
	w := NewWatches()
	w.Add(1, "", WatchChild)
	w.Add(2, "/", WatchPersistent)
	if w.Check(1, "", jute.WatcherChildren) != jute.OK || w.Check(1, "/", jute.WatcherChildren) != jute.OK {
		t.Error(`"" and "/" do not name the same watch`)
	}
	m.prep(1, jute.OpCreate, createOpen("/x"), "OK /x")
	r := m.tree.Apply(m.pending[0])
	var got []WatcherID
	for _, n := range w.Trigger(1, &r.Changes[0]) {
		if n.Event.Path != "/" || n.Event.Type != jute.EventNodeChildrenChanged {
			t.Errorf("Trigger() gave %+v; want NodeChildrenChanged at /", n.Event)
		}
		got = append(got, n.Watchers...)
	}
	if !slices.Equal(got, []WatcherID{1, 2}) || w.Check(1, "/", jute.WatcherAny) != jute.NoWatcher {
		t.Errorf("the notified watchers are %v", got)
	}
}

func TestCountUnwatched(t *testing.T) {
	w := NewWatches()
	w.Add(1, "/", WatchData)
	w.Add(2, "/a", WatchData)
	long := "/" + strings.Repeat("n", MaxShortPathLen)
	if n, size := w.CountUnwatched(1, []string{"", "/", "/a", long, "/a", long}); n != 2 || size != len(long) {
		t.Errorf("%d paths and %d bytes, want /a and the long one", n, size)
	}
}
