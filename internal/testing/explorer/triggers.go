package explorer

import (
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// A trigger crashes the first of its nodes on which an event happens. Faults that are placed by time find a
// node at rest; a trigger finds it between two file operations.
type trigger struct {
	Step
	nodes []*clustertest.Node
	skip  int               // events still to ignore
	fired *clustertest.Node // where the event has happened
	ops   int               // file operations of that node still to allow
}

// matches reports whether a file operation is the trigger's event, in the folder of its topic if it has one.
func (t *trigger) matches(n *clustertest.Node, op vfstest.Op, name string) bool {
	return slices.Contains(t.nodes, n) && triggerEvents[t.Text("on")](op, name) &&
		strings.Contains(name, faultScope(t.Step))
}

// triggers is shared with the nodes' goroutines.
type triggers struct {
	mu      sync.Mutex
	armed   []*trigger
	crashed []*clustertest.Node // crashed by a trigger; the steps' goroutine has yet to complete that
}

// triggerEvents recognize the events by the file operation with which they begin.
var triggerEvents = map[string]func(op vfstest.Op, name string) bool{
	"any":      func(vfstest.Op, string) bool { return true },
	"start":    func(_ vfstest.Op, file string) bool { return path.Base(file) == ".kalda_boot" },
	"metadata": func(op vfstest.Op, file string) bool { return op == vfstest.OpWrite && isMetadata(file) },
	"append":   func(op vfstest.Op, file string) bool { return op == vfstest.OpWrite && isSegment(file) },
	"truncate": func(op vfstest.Op, file string) bool { return op == vfstest.OpTruncate && isSegment(file) },
	"roll":     func(op vfstest.Op, file string) bool { return op == vfstest.OpOpen && isSegment(file) },
	"delete":   func(op vfstest.Op, file string) bool { return removes(op) && isSegment(file) },
	"compaction": func(op vfstest.Op, file string) bool {
		return removes(op) && strings.Contains(file, ".cleaned")
	},
	"checkpoint": func(op vfstest.Op, file string) bool { return removes(op) && isCheckpoint(file) },
	"future":     func(_ vfstest.Op, file string) bool { return strings.Contains(file, "-future") },
	"switch": func(op vfstest.Op, file string) bool {
		return op == vfstest.OpRename && path.Ext(file) == ""
	},
	"upload":   func(_ vfstest.Op, name string) bool { return strings.HasPrefix(name, "/store/put/") },
	"download": func(_ vfstest.Op, name string) bool { return strings.HasPrefix(name, "/store/get/") },
	"expire":   func(_ vfstest.Op, name string) bool { return strings.HasPrefix(name, "/store/delete/") },
	"decision": func(op vfstest.Op, name string) bool {
		return op == vfstest.OpWrite && isSegment(name) && strings.Contains(name, transactionsTopic)
	},
}

func removes(op vfstest.Op) bool { return op == vfstest.OpRemove || op == vfstest.OpRename }

func isCheckpoint(name string) bool { return strings.Contains(name, "checkpoint") }

func isMetadata(name string) bool { return strings.Contains(name, "__cluster_metadata") }

func isSegment(name string) bool { return path.Ext(name) == ".log" && !isMetadata(name) }

func (r *run) armTrigger(s Step) {
	if triggerEvents[s.Text("on")] == nil {
		r.t.Fatalf("%s: unknown event", s)
	}
	t := &trigger{Step: s, nodes: r.selectNodes(s.List("node")), skip: s.Number("skip"), ops: s.Number("ops")}
	r.triggers.locked(func() { r.triggers.armed = append(r.triggers.armed, t) })
}

// crashHook returns a node's clustertest.Node.CrashAt.
func (r *run) crashHook(n *clustertest.Node) func(vfstest.Op, string) clustertest.Crash {
	return func(op vfstest.Op, name string) clustertest.Crash {
		t := r.triggers.due(n, op, name)
		if t == nil {
			return clustertest.NoCrash
		}
		r.cluster.Logf("%s: triggered by %s %s", n.Host, op, name)
		r.history.count("trigger on " + t.Text("on"))
		r.after(t.Duration("delay"), func() { r.completeCrash(t.Step, n) })
		if t.Duration("delay") > 0 {
			return clustertest.NoCrash
		}
		r.triggers.locked(func() { r.triggers.crashed = append(r.triggers.crashed, n) })
		if t.Text("crash") == "power" {
			return clustertest.PowerLost
		}
		return clustertest.ProcessKilled
	}
}

func (r *run) completeCrash(s Step, n *clustertest.Node) {
	if s.Text("crash") == "power" {
		r.powerOffNodes(s, n)
	} else {
		r.killNodes(s, n)
	}
	r.disturbed = true
	r.triggers.locked(func() {
		r.triggers.crashed = slices.DeleteFunc(r.triggers.crashed, func(o *clustertest.Node) bool { return o == n })
	})
}

func (ts *triggers) locked(fn func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	fn()
}

// due counts a file operation, and returns the trigger that it sets off, or nil.
func (ts *triggers) due(n *clustertest.Node, op vfstest.Op, name string) *trigger {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for i, t := range ts.armed {
		if t.fired == nil && t.matches(n, op, name) {
			t.skip--
			if t.skip < 0 {
				t.fired = n
			}
		}
		if t.fired != n {
			continue
		}
		t.ops--
		if t.ops < 0 {
			ts.armed = slices.Delete(ts.armed, i, i+1)
			return t
		}
	}
	return nil
}

func (ts *triggers) crashing(n *clustertest.Node) (is bool) {
	ts.locked(func() { is = slices.Contains(ts.crashed, n) })
	return is
}

func (ts *triggers) anyCrashing() (is bool) {
	ts.locked(func() { is = len(ts.crashed) > 0 })
	return is
}

func (ts *triggers) disarm() { ts.locked(func() { ts.armed = nil }) }
