//go:build long

package seglog

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// After a power loss, damage after the recovery point ends the log there, and later segments leave the log.
func TestUnsyncedDamageEndsTheLog(t *testing.T) {
	t.Parallel()
	m, want := diskWithLog(t, false)
	bases := segmentBases(t, m)
	name := "/data/t-0/" + logdir.SegmentName(bases[1]) + logdir.SuffixLog
	for i := range 400 {
		broken := m.AfterPowerLoss(1)
		raw, err := vfs.ReadFile(m, name)
		if err != nil {
			t.Fatal(err)
		}
		var v batch.View
		for rest := raw; len(raw)-len(rest) <= i; {
			v, rest, _ = batch.Next(rest)
		}
		raw[i] ^= 0x10
		if err := vfs.WriteInPlace(broken, name, raw, true); err != nil {
			t.Fatal(err)
		}
		d := openDir(t, broken)
		l := openLog(t, d)
		got := readAll(t, l)
		if pos := i - bytes.Index(raw[:i+1], v[:8]); pos >= 12 && pos < 16 {
			continue // No checksum covers the leader epoch.
		}
		if !bytes.HasPrefix(want, got) || l.EndOffset() < bases[1] || l.EndOffset() >= bases[2] {
			t.Fatalf("case %v: the log ends at %d; want a prefix that ends in the second of the segments %v (now %v)",
				i, l.EndOffset(), bases, segmentBases(t, broken))
		}
		appendBatches(t, l, 5)
		again := readAll(t, l)
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
		if got := readAll(t, openLog(t, openDir(t, broken))); !bytes.Equal(got, again) {
			t.Fatal("the recovered log differs after a clean restart")
		}
	}
}

// While a writer appends, rolls, flushes and applies retention, readers see only intact batches in order.
func TestConcurrentReadersAndWriter(t *testing.T) {
	t.Parallel()
	d, err := OpenDir(vfs.OS(), t.TempDir(), quietOptions)
	if err != nil {
		t.Fatal(err)
	}
	c := testConfig()
	c.RetentionBytes = 10000
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: c})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	for i := range 3 {
		wg.Go(func() { readUntilDone(t, l, done, i) })
	}
	for i := range 500 {
		o := l.EndOffset()
		if err := l.Append(1, oneBatch(t, o, 1+i%3, 1000, batch.Epoch(i/100))); err != nil {
			t.Error(err)
		}
		switch i % 100 {
		case 40:
			_, err = l.ApplyRetention(1, l.EndOffset())
		case 60:
			err = l.Flush()
		case 80:
			err = d.Checkpoint(int64(i) * 1000)
		}
		if err != nil {
			t.Error(err)
		}
	}
	close(done)
	wg.Wait()
	if err := d.Close(1); err != nil {
		t.Fatal(err)
	}
}

func readUntilDone(t *testing.T, l *Log, done chan struct{}, seed int) {
	g := rand.New(rand.NewPCG(uint64(seed), 1))
	at := batch.Offset(0)
	for {
		select {
		case <-done:
			return
		default:
		}
		end := l.EndOffset()
		s, err := l.Read(at, end, 100+g.IntN(3000), true)
		if err != nil { // Retention has deleted this offset.
			at = l.LocalStart()
			continue
		}
		b, err := s.AppendTo(nil)
		s.Release()
		if err != nil {
			t.Error(err)
			return
		}
		next := at
		for rest := b; len(rest) > 0; {
			v, r, err := batch.Next(rest)
			if err != nil {
				break
			}
			if v.LastOffset() < next || v.BaseOffset() > next || v.LastOffset() >= end || batch.Verify(v) != nil {
				t.Errorf("Read(%d, %d) returned the batch %d..%d; want an intact batch that holds the first offset, within the bound",
					next, end, v.BaseOffset(), v.LastOffset())
				return
			}
			next, rest = v.LastOffset()+1, r
		}
		if at = next; g.IntN(20) == 0 {
			start := l.LocalStart() // Read before the end: retention may move it past an older end.
			at = start + batch.Offset(g.IntN(int(l.EndOffset()-start)+1))
		}
	}
}
