package zookeeper

import (
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/testing/explorer/search"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// slowFS makes each commit to the transaction log take its server's syncTime. Other operations stay instant:
// they may hold a mutex, and the virtual clock stands still while a goroutine waits for one.
type slowFS struct {
	vfs.FS
	server *server
	alive  context.Context
}

func (f slowFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil || !isLog(name) {
		return file, err
	}
	return slowFile{file, f}, nil
}

type slowFile struct {
	vfs.File
	fs slowFS
}

// Datasync sleeps in pieces, so that a heal ends a long wait.
func (f slowFile) Datasync() error {
	for began := time.Now(); ; {
		left := time.Duration(f.fs.server.syncTime.Load()) - time.Since(began)
		if left <= 0 || !clock.Sleep(f.fs.alive.Done(), min(left, 100*time.Millisecond)) {
			return f.File.Datasync()
		}
	}
}

func isLog(name string) bool { return strings.HasPrefix(path.Base(name), "log.") }

func (r *run) slowDisk(s search.Step) {
	for _, server := range r.selectServers(s.List("node")) {
		server.syncTime.Store(int64(s.Duration("by")))
	}
}

// wipe repairs a server as the manual says: while the others are healthy, and one at a time.
func (r *run) wipe(s search.Step) {
	r.settle()
	servers := r.selectServers(s.List("node"))
	if len(servers) == 1 && !slices.Contains(servers, r.leader()) {
		servers[0].kill()
		servers[0].disk = vfs.NewMem()
		r.settle()
	}
}

// A trigger crashes the first of its servers that reaches a file operation. Faults that are placed by time
// mostly find a server at rest; a trigger finds it between two file operations.
type trigger struct {
	search.Step
	skipped atomic.Int64
}

// triggerEvents recognize the file operations that a trigger counts.
var triggerEvents = map[string]func(op vfstest.Op, name string) bool{
	"any":      func(vfstest.Op, string) bool { return true },
	"log":      func(_ vfstest.Op, name string) bool { return isLog(name) },
	"snapshot": func(_ vfstest.Op, name string) bool { return strings.Contains(name, "snapshot") },
	"epoch":    func(_ vfstest.Op, name string) bool { return strings.Contains(name, "Epoch") },
	"truncate": func(op vfstest.Op, name string) bool {
		return op == vfstest.OpTruncate || strings.Contains(name, "superseded")
	},
}

func (r *run) armTrigger(s search.Step) {
	if triggerEvents[s.Text("on")] == nil {
		r.t.Fatalf("%s: unknown event", s)
	}
	t := &trigger{Step: s}
	for _, server := range r.selectServers(s.List("node")) {
		server.trigger.Store(t)
	}
}

// fireTrigger is called before each file operation, and reports whether the process has crashed in it.
func (r *run) fireTrigger(s *server, p *process, op vfstest.Op, name string) bool {
	if p.alive.Err() != nil {
		return true
	}
	t := s.trigger.Load()
	if t == nil || !triggerEvents[t.Text("on")](op, name) || t.skipped.Add(1) != int64(t.Number("skip"))+1 {
		return false
	}
	r.logf("%s: triggered by %s %s", s.host, op, name)
	r.count("trigger on " + t.Text("on"))
	if t.Text("crash") == "power" {
		p.crash((*memnet.Host).PowerOff)
		r.after(0, func() { r.powerOffServers(t.Step, []*server{s}) })
	} else {
		p.crash((*memnet.Host).Kill)
		r.after(0, func() { r.killServers(t.Step, []*server{s}) })
	}
	return true
}
