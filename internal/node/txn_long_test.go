//go:build long

package node

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A node that is killed at any file operation of transactions over two partitions and a group's offsets comes
// back with each of them whole or not at all, and those whose end it acknowledged as it said.
func TestTxn_KilledAnywhere(t *testing.T) {
	f := vfstest.NewFaults(emptyDisk(t))
	r := mustBoot(t, f)
	before := f.Ops()
	if _, err := transact(r); err != nil {
		t.Fatal(err)
	}
	total := f.Ops() - before
	r.kill(f)
	step := max(total/(16*thorough()), 1)
	for n := 0; n < total+step; n += step {
		killTxnAt(t, n)
	}
	t.Logf("%d operations, every %d", total, step)
}

func killTxnAt(t *testing.T, n int) {
	t.Helper()
	m := emptyDisk(t)
	f := vfstest.NewFaults(m)
	r := mustBoot(t, f)
	f.HaltAfter(n)
	done, _ := transact(r)
	r.kill(f)
	r, err := boot(t, m.AfterKill())
	if err != nil {
		t.Fatalf("operation %d: %v\n%s", n, err, r.log)
	}
	defer r.end()
	if len(done) == 0 {
		return
	}
	x := &tx{r: r, id: "x", v2: true}
	must(t, x.init(time.Minute)) // what was open is aborted
	seen := map[string]int{}
	for p := range int32(2) {
		values, stable, high, err := r.decided("a", p)
		if err != nil || stable != high {
			t.Errorf("operation %d: a-%d stable up to %d of %d, %v", n, p, stable, high, err)
		}
		for _, v := range values {
			seen[v]++
		}
	}
	for _, v := range slices.Sorted(maps.Keys(done)) {
		outcome := done[v]
		if got := seen[v]; got == 1 || got > 2 || outcome == "commit" && got != 2 || outcome == "abort" && got != 0 {
			t.Errorf("operation %d: %q of 2 records seen %d times after %q", n, v, got, outcome)
		}
	}
}

// transact runs some transactions of two records with the same value, and tells how each ended as far as it
// was told: "commit", "abort" or "?".
func transact(r *rig) (map[string]string, error) {
	done := map[string]string{}
	x := &tx{r: r, id: "x", v2: true}
	if err := r.create("a", 2); err != nil {
		return done, err
	}
	if err := x.init(time.Minute); err != nil {
		return done, err
	}
	for i := range 8 {
		v := fmt.Sprint("v", i)
		done[v] = "?"
		for p := range int32(2) {
			if err := x.send("a", p, v); err != nil {
				return done, err
			}
		}
		if err := x.end(i%3 != 2); err != nil {
			return done, err
		}
		done[v] = map[bool]string{true: "commit", false: "abort"}[i%3 != 2]
	}
	return done, nil
}
