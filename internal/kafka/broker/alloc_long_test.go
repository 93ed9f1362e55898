//go:build long

package broker

import (
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestNoAllocationPerRequest(t *testing.T) {
	t.Run("no authorizer", func(t *testing.T) { checkNoAllocation(t, start(t)) })
	t.Run("ACLs", func(t *testing.T) { checkNoAllocation(t, start(t, withACLs)) })
}

func checkNoAllocation(t *testing.T, f *fixture) {
	f.topic("t", 1)
	f.dial().produce("t", records(10_000), 9) // big enough for sendfile
	for _, k := range []struct {
		name    string
		req     kmsg.Request
		version int16
	}{
		{"produce v9", produceTo("t", 0, -1, records(100)), 9},
		{"produce v13", produceTo("t", 0, 1, records(1)), 13},
		{"fetch v11, a file's range", fetchFrom("t", 0, 0), 11},
		{"fetch v18, a file's range", fetchFrom("t", 0, 0), 18},
		{"fetch v12, nothing there", fetchFrom("t", 0, 1000), 12},
	} {
		if k.name == "fetch v12, nothing there" {
			f.topic("u", 1)
			k.req = fetchFrom("u", 0, 0)
		}
		r := f.dial().replay(k.req, k.version)
		r.round()
		if n := allocations(r.round); n > allocBudget {
			t.Errorf("%s: %v allocations a request", k.name, n)
		}
	}
}

// An offset needs its stored value, and the key and the value of its record.
func TestFewAllocationsPerCommittedOffset(t *testing.T) {
	const partitions = 100
	f := startWithGroups(t)
	f.topic("many", partitions)
	topic := kmsg.OffsetCommitRequestTopic{Topic: "many"}
	for n := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: n})
	}
	req := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	c := f.dial()
	if got := roundTrip[*kmsg.OffsetCommitResponse](c, req, 8).Topics[0].Partitions[0]; got.ErrorCode != 0 {
		t.Fatalf("the commit failed: %+v", got)
	}
	if n := allocations(c.replay(req, 8).round); n > 3*partitions+50 && allocBudget < 1 {
		t.Errorf("%v allocations for %d offsets", n, partitions)
	}
}

// heapWithoutPools collects twice, which empties every sync.Pool.
func heapWithoutPools() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A waiting consumer of one partition must not hold the arrays of another client's wide fetch.
func TestSmallFetchesDoNotKeepLargeArrays(t *testing.T) {
	const partitions, consumers = 1000, 100
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // This makes the order of the pool predictable.
	f := start(t)
	f.topic("wide", partitions)
	all := fetchFrom("wide", 0, 0)
	for n := int32(1); n < partitions; n++ {
		next := fetchFrom("wide", n, 0).Topics[0].Partitions
		all.Topics[0].Partitions = append(all.Topics[0].Partitions, next...)
	}
	one := fetchFrom("wide", 0, 0)
	one.MaxWaitMillis = 600_000
	wide := f.dial().replay(all, 11)
	wide.round()
	before := heapWithoutPools()
	deadline := time.Now().Add(time.Minute)
	wide.SetDeadline(deadline)
	for i := range consumers {
		wide.round()
		f.dial().send(one, 11)
		for int(f.metrics.ParkedFetch.Load()) <= i {
			if time.Now().After(deadline) {
				t.Fatal("the fetch was not parked")
			}
			time.Sleep(time.Millisecond)
		}
	}
	each := (heapWithoutPools() - before) / consumers
	runtime.KeepAlive(wide)
	if each > 128<<10 {
		t.Errorf("a parked fetch of one partition holds %d KiB", each>>10)
	}
}
