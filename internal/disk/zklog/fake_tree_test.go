package zklog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// testTxn encodes a transaction with a body of size bytes, whose content depends only on zxid.
func testTxn(zxid jute.Zxid, size int) []byte {
	b := make([]byte, txnHeaderSize, txnHeaderSize+size)
	binary.BigEndian.PutUint64(b[zxidOffset:], uint64(zxid))
	for i := range size {
		b = append(b, byte(int(zxid)*31+i)|1)
	}
	return b
}

// fakeTree is a minimal Restorer. Its sum over the applied zxids shows whether exactly the right transactions
// were restored.
type fakeTree struct {
	last jute.Zxid
	sum  int64
}

func (t *fakeTree) apply(zxid jute.Zxid) { t.last, t.sum = zxid, t.sum+int64(zxid)*int64(zxid) }

func (t *fakeTree) snapshot() *Snapshot {
	s := *t
	return &Snapshot{
		Zxid: t.last, LastZxid: &s.last, Digest: &Digest{s.last, uint64(s.sum)},
		Sessions: func(yield func(jute.SessionID, int32) bool) { yield(1, 2) },
		ACLs:     func(func(int64, []jute.ACL) bool) {},
		Nodes: func(yield func(string, jute.DataNode) bool) {
			yield("", jute.DataNode{ACL: -1, Stat: jute.StatPersisted{Ctime: s.sum, Mzxid: s.last}})
		},
	}
}

func (t *fakeTree) Begin() SnapshotVisitor        { *t = fakeTree{}; return t }
func (t *fakeTree) Loaded(*SnapshotInfo) error    { return nil }
func (t *fakeTree) Session(jute.SessionID, int32) {}
func (t *fakeTree) ACL(int64, []jute.ACL)         {}
func (t *fakeTree) Node(_ string, n *jute.DataNode) error {
	t.sum, t.last = n.Stat.Ctime, n.Stat.Mzxid
	return nil
}

func (t *fakeTree) Txn(e Entry) error {
	if e.Zxid != t.last+1 || !bytes.Equal(e.Data, testTxn(e.Zxid, len(e.Data)-txnHeaderSize)) {
		return fmt.Errorf("%v after %v", e.Zxid, t.last)
	}
	t.apply(e.Zxid)
	return nil
}

// treeAfter returns the state after the transactions 1 to zxid.
func treeAfter(zxid jute.Zxid) (t fakeTree) {
	for z := jute.Zxid(1); z <= zxid; z++ {
		t.apply(z)
	}
	return t
}

// recoverAndAppend recovers a store, logs one more transaction, and returns the last zxid that was recovered.
func recoverAndAppend(fsys vfs.FS, into *fakeTree) (jute.Zxid, error) {
	s, err := Open(Options{FS: fsys, DataDir: "/d", PreAlloc: 8 << 10})
	if err != nil {
		return 0, err
	}
	rec, err := s.Recover(into)
	if err != nil {
		return 0, err
	}
	if rec.Empty {
		if _, _, err := s.SaveSnapshot(into.snapshot()); err != nil {
			return 0, err
		}
	}
	if err := errors.Join(s.Append(testTxn(rec.LastZxid+1, 20)), s.Sync()); err != nil {
		return 0, err
	}
	return rec.LastZxid, nil
}
