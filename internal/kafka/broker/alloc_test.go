package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// replay sends one encoded request repeatedly, without allocating.
type replay struct {
	*rawConn
	req []byte
	buf []byte
}

func (c *rawConn) replay(req kmsg.Request, version int16) *replay {
	req.SetVersion(version)
	return &replay{c, (&kmsg.RequestFormatter{}).AppendRequest(nil, req, 1), make([]byte, 4<<20)}
}

func (r *replay) round() {
	if _, err := r.Write(r.req); err != nil {
		r.t.Fatal(err)
	}
	r.read()
}

func (r *replay) read() {
	if _, err := io.ReadFull(r, r.buf[:4]); err != nil {
		r.t.Fatal(err)
	}
	if _, err := io.ReadFull(r, r.buf[:binary.BigEndian.Uint32(r.buf)]); err != nil {
		r.t.Fatal(err)
	}
}

// allocations is the least of several measurements. testing.AllocsPerRun counts the whole process, so a
// single one can include background work, such as the creation of a new topic's folders.
func allocations(round func()) float64 {
	least := math.Inf(1)
	for range 5 {
		least = min(least, testing.AllocsPerRun(200, round))
	}
	return least
}

// allocatedBytes is what the whole process allocates during one round.
func allocatedBytes(round func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	round()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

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

// The other requests that clients send regularly have a small allocation budget.
func TestFewAllocationsPerRequest(t *testing.T) {
	f := start(t)
	f.topic("t", 10)
	offsets := kmsg.NewPtrListOffsetsRequest()
	end := kmsg.NewListOffsetsRequestTopic()
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Timestamp = -1
	end.Topic, end.Partitions = "t", append(end.Partitions, part)
	offsets.Topics = append(offsets.Topics, end)
	metadata := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = new("t")
	metadata.Topics = append(metadata.Topics, topic)
	for _, k := range []struct {
		name    string
		req     kmsg.Request
		version int16
		budget  float64
	}{
		{"ApiVersions", &kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"}, 3, 16},
		{"Metadata of a topic of 10 partitions", metadata, 12, 25},
		{"ListOffsets", offsets, 7, 14},
	} {
		r := f.dial().replay(k.req, k.version)
		r.round()
		n := allocations(r.round)
		if n > k.budget && allocBudget < 1 {
			t.Errorf("%s: %v allocations a request, at most %v", k.name, n, k.budget)
		}
	}
}

// Neither parking a Fetch nor the Produce that wakes it allocates.
func TestNoAllocationPerWait(t *testing.T) {
	f := start(t)
	f.topic("t", 1, "segment.bytes=1048576")
	produce := f.dial().replay(produceTo("t", 0, -1, records(1)), 9)
	produce.round()
	req := fetchFrom("t", 0, 0x1122334455667788)
	req.MaxWaitMillis = 10000
	fetch := f.dial().replay(req, 12)
	offset := bytes.Index(fetch.req, []byte("\x11\x22\x33\x44\x55\x66\x77\x88"))
	at := func() { binary.BigEndian.PutUint64(fetch.req[offset:], uint64(f.Partition("t", 0).LEO())) }
	n := allocations(func() {
		at()
		if _, err := fetch.Write(fetch.req); err != nil {
			t.Fatal(err)
		}
		for f.metrics.ParkedFetch.Load() == 0 {
			time.Sleep(time.Microsecond) // AllocsPerRun leaves one thread, and spinning would starve its poller.
		}
		produce.round()
		fetch.read()
	})
	if n > allocBudget {
		t.Errorf("%v allocations a wait", n)
	}
}

// Every client and exporter of lag sends these requests for all its partitions.
func TestNoAllocationPerPartition(t *testing.T) {
	const partitions = 300
	f := start(t)
	f.topic("t", partitions)
	var all []int32
	for n := range int32(partitions) {
		all = append(all, n)
	}
	for _, k := range []struct {
		req     kmsg.Request
		version int16
	}{
		{kmsg.NewPtrMetadataRequest(), 8},
		{kmsg.NewPtrMetadataRequest(), 13},
		{listOffsetsOf(endsOf("t", all...)), 7},
	} {
		r := f.dial().replay(k.req, k.version)
		r.round()
		if n := allocations(r.round); n > 12 && allocBudget < 1 {
			t.Errorf("%T, version %d: %v allocations for %d partitions", k.req, k.version, n, partitions)
		}
	}
}

// The number of allocations would not show one large array for all partitions.
func TestLittleGarbagePerPartition(t *testing.T) {
	const topics, partitions, rounds = 10, 100, 100
	f := start(t)
	var all []int32
	for n := range int32(partitions) {
		all = append(all, n)
	}
	ends := listOffsetsOf()
	for i := range topics {
		f.topic(fmt.Sprint("t", i), partitions)
		ends.Topics = append(ends.Topics, endsOf(fmt.Sprint("t", i), all...))
	}
	for _, k := range []struct {
		req      kmsg.Request
		version  int16
		maxBytes uint64 // for each partition
	}{
		{kmsg.NewPtrMetadataRequest(), 13, 8},
		{ends, 7, 8},
	} {
		r := f.dial().replay(k.req, k.version)
		least := uint64(math.MaxUint64)
		for range rounds {
			least = min(least, allocatedBytes(r.round))
		}
		if least > k.maxBytes*topics*partitions {
			t.Errorf("%T: %d bytes for %d partitions", k.req, least, topics*partitions)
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

// A client with few rights must not cause garbage for each topic that is hidden from it.
func TestHiddenTopicsCauseNoGarbage(t *testing.T) {
	const topics = 500
	f := start(t, allowEverything)
	for i := range topics {
		f.topic(fmt.Sprint("hidden", i), 1)
	}
	f.cfg.Authorizer.Update(aclsFor())
	c := f.dial()
	if n := len(roundTrip[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 12).Topics); n != 0 {
		t.Fatalf("the setup leaves %d topics visible", n)
	}
	r := c.replay(kmsg.NewPtrMetadataRequest(), 12)
	least := uint64(math.MaxUint64)
	// The count includes the creation of the topics' folders, until that has ended.
	deadline := time.Now().Add(time.Minute)
	r.SetDeadline(deadline.Add(time.Minute))
	for least > 16*topics && time.Now().Before(deadline) {
		least = min(least, allocatedBytes(r.round))
	}
	if least > 16*topics {
		t.Errorf("%d bytes for a reply without topics", least)
	}
}
