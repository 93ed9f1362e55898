//go:build long

package ztree

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

// Closing a session with very many ephemerals leaves no memory behind.
func TestCloseSession_FreesMemory(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	tree, s, zxid := New(Config{}), NewSessions(1, 0, 10), Zxid(0)
	p := NewPlanner(tree.View(), s)
	do := func(op jute.OpCode, body jute.Record) {
		zxid++
		tree.Apply(p.Plan(&Request{Session: 1, Op: op, Body: body}, zxid, 1))
		if zxid%500 == 0 || op == jute.OpCloseSession {
			p.Rebase(tree.View())
		}
	}
	before := heap()
	for i := range 100_000 {
		r := createOpen(fmt.Sprintf("/e%d", i))
		r.Flags = jute.FlagEphemeral
		do(jute.OpCreate, r)
	}
	do(jute.OpCloseSession, nil)
	do(jute.OpCreate, createOpen("/a"))
	if kept := heap() - before; kept > 1<<20 {
		t.Errorf("%d KB are kept", kept>>10)
	}
	runtime.KeepAlive(p)
	runtime.KeepAlive(tree)
}
