package zklog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// Batches of any size are recovered in order, whether they were positioned before or after they were filled,
// across rolls, and with or without preallocation.
func TestBatches_AreRecoveredInOrder(t *testing.T) {
	for _, alloc := range []int64{64 << 10, 8 << 10, -1} {
		for seed := range uint64(20) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			fsys := vfs.NewMem()
			s, err := Open(Options{FS: fsys, DataDir: "/d", PreAlloc: alloc, TrustEmpty: true})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Recover(&fakeTree{}); err != nil {
				t.Fatal(err)
			}
			var want fakeTree
			var b Batch
			for range 30 {
				if rnd.IntN(2) == 0 {
					s.PositionAtEnd(&b)
				}
				for range rnd.IntN(6) {
					size := rnd.IntN(200)
					if rnd.IntN(5) == 0 {
						size = rnd.IntN(40 << 10)
					}
					b.Add(encodedTxn(testTxn(want.last+1, size)))
					want.apply(want.last + 1)
				}
				if rnd.IntN(4) == 0 {
					if err := s.Roll(); err != nil {
						t.Fatal(err)
					}
				}
				if err := s.Commit(&b); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				b.Reset()
			}
			// Every committed batch survives a crash.
			s, err = Open(Options{FS: fsys.AfterPowerLoss(seed), DataDir: "/d", TrustEmpty: true})
			if err != nil {
				t.Fatal(err)
			}
			var got fakeTree
			if _, err := s.Recover(&got); err != nil || got != want {
				t.Fatalf("preallocation %d, seed %d: recovered %v, want %v: %v", alloc, seed, got, want, err)
			}
		}
	}
}

// A batch with an invalid transaction is refused as a whole, and the log remains usable.
func TestCommit_RefusesInvalidBatch(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	for _, c := range []struct {
		txns [][]byte
		want string
	}{
		{[][]byte{testTxn(1, 5), make([]byte, txnHeaderSize-1)}, "a transaction of 31 bytes"},
		{[][]byte{testTxn(2, 5), testTxn(2, 5)}, "after 0x2"},
		{[][]byte{testTxn(3, 5), testTxn(1, 5), testTxn(4, 5)}, "after 0x3"},
	} {
		var b Batch
		for _, data := range c.txns {
			b.Add(encodedTxn(data))
		}
		if err := s.Commit(&b); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
	}
	for zxid := range jute.Zxid(3) {
		var b Batch
		b.Add(encodedTxn(testTxn(zxid+1, 5)))
		if err := s.Commit(&b); err != nil {
			t.Error(err)
		}
	}
	var b Batch
	b.Add(encodedTxn(testTxn(3, 5)))
	if err := s.Commit(&b); err == nil || s.LastLoggedZxid() != 3 {
		t.Errorf("the same zxid again: %v, last %v", err, s.LastLoggedZxid())
	}
}
