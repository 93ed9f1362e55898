//go:build processes

package zab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// workload is a group of sessions that read, watch and write one register, each holding an ephemeral node.
// Every write also creates a sequential child in the same multi, so the children list what was committed.
type workload struct {
	t            testing.TB
	register     string
	began        time.Time
	auditor      *client
	workers      []*worker
	stopping     atomic.Bool
	running      sync.WaitGroup
	acknowledged atomic.Int64
}

// worker is one session of a workload.
type worker struct {
	*client
	load      *workload
	ephemeral string
	version   int32 // the newest seen
	history   []operation
}

// pacing sets a workload's speed and how soon its clients give up.
type pacing struct{ pause, ioTimeout, sessionTimeout time.Duration }

func startWorkload(t testing.TB, e ensemble, register string, p pacing) *workload {
	t.Helper()
	w := &workload{t: t, register: register, began: time.Now(), auditor: connect(t, e, 10*time.Minute)}
	t.Cleanup(w.stop)
	w.auditor.create(register, jute.FlagPersistent)
	for i := range 6 {
		c := &worker{client: connect(t, ensemble{e[i%len(e)]}, p.sessionTimeout), load: w}
		c.ephemeral = fmt.Sprintf("%s-worker-%d", register, i)
		c.create(c.ephemeral, jute.FlagEphemeral)
		c.addrs, c.ioTimeout = e.addrs(), p.ioTimeout
		w.workers = append(w.workers, c)
		w.running.Go(func() {
			for !w.stopping.Load() {
				c.step()
				time.Sleep(rand.N(2 * p.pause))
			}
		})
	}
	return w
}

func (w *workload) now() int64 { return int64(time.Since(w.began)) }

func (w *workload) stop() {
	w.stopping.Store(true)
	w.running.Wait()
}

// awaitWrites waits until n more writes are acknowledged.
func (w *workload) awaitWrites(n int64) {
	w.t.Helper()
	goal := w.acknowledged.Load() + n
	eventually(w.t, func() error {
		if w.acknowledged.Load() < goal {
			return errors.New("writes make no progress")
		}
		return nil
	})
}

func (c *worker) step() {
	switch n := rand.IntN(100); {
	case c.conn == nil || n == 0: // Sessions also move between healthy servers.
		if c.reconnect() != nil {
			time.Sleep(20 * time.Millisecond)
		}
	case n < 50:
		_ = c.read()
	case n < 75:
		c.write(c.version)
	default:
		c.write(-1)
	}
}

// observe checks the session's guarantees against a version in a reply.
func (c *worker) observe(version int32) {
	if version < c.version {
		c.t.Errorf("%s read backwards: version %d after %d", c.ephemeral, version, c.version)
	}
	if version > c.version && c.watch != "" {
		c.t.Errorf("%s lost a watch: version %d after %d without an event", c.ephemeral, version, c.version)
	}
	c.version = version
}

func (c *worker) read() error {
	var r jute.GetDataResponse
	code, err := c.call(jute.OpGetData, &jute.PathWatch{Path: c.load.register, Watch: true}, &r)
	if err != nil {
		return err
	}
	if code != jute.OK {
		c.t.Errorf("%s: a read failed with %v", c.ephemeral, code)
	}
	c.observe(r.Stat.Version)
	c.watch = c.load.register
	c.history = append(c.history, operation{outcome: read, value: string(r.Data), version: r.Stat.Version})
	return nil
}

func (c *worker) write(expected int32) {
	w := c.load
	op := operation{value: fmt.Sprint(c.hello.SessionID, ".", len(c.history)), expected: expected, call: w.now()}
	var r jute.MultiResponse
	code, err := c.call(jute.OpMulti, &jute.MultiRequest{Ops: []jute.Op{
		{Type: jute.OpSetData, Body: &jute.SetDataRequest{Path: w.register, Data: []byte(op.value), Version: expected}},
		{Type: jute.OpCreate, Body: newNode(w.register+"/"+op.value+"@", jute.FlagPersistentSequential)},
	}}, &r)
	if err == nil && code == jute.OK {
		code = r.Results[0].Err
	}
	switch op.reply = w.now(); {
	case err != nil:
		op.outcome = unknown
	case code == jute.BadVersion:
		op.outcome = rejected
	case code == jute.OK:
		op.outcome, op.version = written, r.Results[0].Stat.Version
		c.observe(op.version)
		w.acknowledged.Add(1)
	default:
		c.t.Errorf("%s: a write failed with %v", c.ephemeral, code)
	}
	c.history = append(c.history, op)
}

// finish stops the workload on a healthy ensemble, checks it, and returns its history.
func (w *workload) finish() (history []operation) {
	w.t.Helper()
	w.stop()
	var closed []string
	for _, c := range w.workers {
		c.ioTimeout = w.auditor.ioTimeout
		c.catchUp()
		eventually(w.t, c.read) // This reveals a watch that never fired.
		if owner := c.stat(c.ephemeral).EphemeralOwner; int64(owner) != int64(c.hello.SessionID) {
			w.t.Errorf("%s of the live session %v has owner %v", c.ephemeral, c.hello.SessionID, owner)
		}
		if c.closeSession() {
			closed = append(closed, c.ephemeral)
		}
		history = append(history, c.history...)
	}
	defer w.auditor.closeSession()
	w.auditor.catchUp()
	for _, ephemeral := range closed {
		if w.auditor.stat(ephemeral).Czxid != 0 {
			w.t.Errorf("%s outlives its closed session", ephemeral)
		}
	}
	must(w.t, checkHistory(history, w.committed()))
	w.workers = nil
	return history
}

// committed returns the version of every value that took effect.
func (w *workload) committed() map[string]int32 {
	var children jute.StringsResponse
	w.auditor.retry(jute.OpGetChildren, &jute.PathWatch{Path: w.register}, &children)
	versions := map[string]int32{}
	for _, name := range children.Names {
		value, sequence, _ := strings.Cut(name, "@")
		n, err := strconv.Atoi(sequence)
		if must(w.t, err); versions[value] != 0 {
			w.t.Errorf("%s was written twice", value)
		}
		versions[value] = int32(n + 1)
	}
	return versions
}
