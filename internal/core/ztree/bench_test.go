package ztree

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

// BenchmarkSetData measures the in-memory work of a write: planning it, applying it, and publishing its batch
// in a View.
func BenchmarkSetData(b *testing.B) {
	t := New(Config{Digest: true})
	p := NewPlanner(t.View(), NewSessions(0, 0, 1000))
	var zxid Zxid
	do := func(op jute.OpCode, body jute.Record) *jute.Txn {
		zxid++
		return p.Plan(&Request{Op: op, Body: body}, zxid, int64(zxid))
	}
	const nodes = 1000
	paths := make([]string, nodes)
	t.Apply(do(jute.OpCreate, &jute.CreateRequest{Path: "/data", ACL: jute.OpenACL()}))
	for i := range paths {
		paths[i] = fmt.Sprintf("/data/k%06d", i)
		t.Apply(do(jute.OpCreate, &jute.CreateRequest{Path: paths[i], ACL: jute.OpenACL()}))
	}
	p.Rebase(t.View())
	t.View()
	data := make([]byte, 1024)
	const batch = 64
	txns, hints := make([]*jute.Txn, batch), make([]ApplyHint, batch)
	b.ReportAllocs()
	for n := 0; n < b.N; n += batch {
		for i := range txns {
			path := paths[(n+i)*7%nodes]
			txns[i] = do(jute.OpSetData, &jute.SetDataRequest{Path: path, Data: data, Version: -1})
			hints[i] = p.LastHint()
		}
		for i, txn := range txns {
			if r := t.ApplyPlanned(txn, hints[i]); r.Code != jute.OK {
				b.Fatal(r.Code)
			}
		}
		p.Rebase(t.View())
		t.View()
	}
}

// BenchmarkCloseSession plans and applies the end of sessions with 100 ephemerals each, in batches as a leader does.
func BenchmarkCloseSession(b *testing.B) {
	const each, batch = 100, 80
	tree, zxid := New(Config{Digest: true}), Zxid(1)
	p := NewPlanner(tree.View(), NewSessions(1, 0, 100))
	tree.Apply(p.Plan(&Request{Op: jute.OpCreate, Body: createOpen("/svc")}, zxid, 0))
	for id := SessionID(1); int(id) <= b.N; id++ {
		for i := range each {
			zxid++
			create := &jute.CreateTxn{Path: fmt.Sprintf("/svc/%d-%d", id, i), ACL: jute.OpenACL(), Ephemeral: true}
			tree.Apply(&jute.Txn{Header: jute.TxnHeader{ClientID: id, Zxid: zxid, Type: jute.OpCreate}, Body: create})
		}
	}
	b.ResetTimer()
	for id := SessionID(1); int(id) <= b.N; {
		p.Rebase(tree.View())
		var txns []*jute.Txn
		for ; int(id) <= b.N && len(txns) < batch; id++ {
			zxid++
			txns = append(txns, p.Plan(&Request{Session: id, Op: jute.OpCloseSession}, zxid, 0))
		}
		for _, txn := range txns {
			tree.Apply(txn)
		}
	}
}
