package node

import (
	"fmt"
	"testing"
)

// A topic that was deleted and made again under its name has its records and its groups' offsets after any
// restart: the log of metadata is replayed, but nothing is done about what it says of the first one.
func TestNode_KeepsATopicThatWasMadeAgain(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	l := newLedger()
	must(t, l.producer(r), r.create("sync", 1))
	for i := range 3 {
		must(t, l.put(r, "sync", 0, 100), r.drop("sync"), r.create("sync", 1))
		l.records["sync-0"], l.seq["sync-0"] = nil, 0
		must(t, l.put(r, "sync", 0, 10), l.put(r, "sync", 0, 20+i), r.commit(int64(2+i)))
		for range 2 {
			fsys := r.n.fs
			must(t, r.end())
			r = mustBoot(t, fsys)
			got, err := r.read("sync", 0)
			if err != nil || fmt.Sprint(got) != fmt.Sprint(l.records["sync-0"]) {
				t.Fatalf("read %d records, %v; want %d", len(got), err, len(l.records["sync-0"]))
			}
			if at, err := r.committed(); err != nil || at != int64(2+i) {
				t.Fatalf("committed offset %d, %v", at, err)
			}
		}
	}
	must(t, r.end())
}
