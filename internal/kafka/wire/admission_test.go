package wire

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport/memnet"
)

const (
	testBudget     = 8 << 20
	listingBytes   = 400 << 10 // more than an in-memory connection buffers
	wideFetchBytes = 15 << 10  // the size of a Fetch body whose reply needs a reservation
)

// zeroRange is a range of a file that holds zeros.
type zeroRange int

func (z zeroRange) Len() int                            { return int(z) }
func (zeroRange) ReadAt(p []byte, _ int64) (int, error) { clear(p); return len(p), nil }
func (zeroRange) Descriptor() (uintptr, int64, bool)    { return 0, 0, false }
func (zeroRange) Removed() bool                         { return false }
func (zeroRange) Release()                              {}

// removedRange is a range of a file that has been deleted.
type removedRange struct{ zeroRange }

func (removedRange) Removed() bool { return true }

// removedFetchBytes is the size of a body that serveFetch answers from a deleted file.
const removedFetchBytes = 7

// serveFetch answers as a broker does: with headers in proportion to the body, copied records if the budget
// allows, and a range of a file for the rest.
func serveFetch(r *Request) {
	headers, records := fetchReplyFactor*len(r.Body), r.MaxFetchBytes(2<<20)
	o, copied := r.Begin(), 0
	if o.Grow(headers, 100<<10) {
		copied = 100 << 10
	}
	o.B = append(o.B, make([]byte, headers+copied)...)
	if file := zeroRange(records - copied); len(r.Body) == removedFetchBytes {
		o.AppendFile(removedRange{file})
	} else {
		o.AppendFile(file)
	}
	r.End(o)
}

// zeroFrame returns a request whose body is that many zero bytes.
func zeroFrame(key int16, bodyBytes int) []byte {
	if key == 0 {
		return frame(key, 3, 1, make([]byte, bodyBytes))
	}
	return frame(key, 0, 1, make([]byte, bodyBytes))
}

// fromNode gives a request the client id by which the fixture recognizes other nodes.
func fromNode(frame []byte) []byte { return bytes.Replace(frame, []byte("test"), []byte("node"), 1) }

// withSmallBudget runs a test on the virtual clock, in plaintext and over TLS.
func withSmallBudget(t *testing.T, test func(*testing.T, *fixture)) {
	for name, start := range map[string]func(testing.TB, Config) *fixture{"plaintext": startServer, "tls": startWithTLS} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, start(t, Config{Network: memnet.New().Host("h"), MemoryBudget: testBudget}))
			})
		})
	}
}

// dialWithoutDeadline returns a client without a deadline.
func (f *fixture) dialWithoutDeadline() *client {
	c := f.dial()
	_ = c.SetDeadline(time.Time{})
	return c
}

// sendInBackground opens a connection and writes b on another goroutine, because the server may not read it
// all. It returns when every goroutine is blocked.
func (f *fixture) sendInBackground(b []byte) *client {
	c := f.dialWithoutDeadline()
	go c.Write(b)
	synctest.Wait()
	return c
}

// roundTrip returns the virtual time that a request takes.
func (c *client) roundTrip(request []byte) time.Duration {
	c.t.Helper()
	began := time.Now()
	c.send(request)
	c.readReply(1)
	return time.Since(began)
}

// exhaustShares uses up shares until the returned function is called, or the test ends.
func (f *fixture) exhaustShares(shares ...share) (release func()) {
	reservations := make([]reservation, len(shares))
	for i, s := range shares {
		f.budget.forceAcquire(&reservations[i], s, testBudget)
	}
	release = func() {
		for i := range reservations {
			f.budget.release(&reservations[i])
		}
	}
	f.t.Cleanup(release)
	return release
}

// consumeSlowly fetches in a loop and reads the replies at 64 KiB a second, until stop is set.
func (c *client) consumeSlowly(stop *atomic.Bool) (err error) {
	defer c.Close()
	var size [4]byte
	for err == nil && !stop.Load() {
		if _, err = c.Write(zeroFrame(keyFetch, wideFetchBytes)); err == nil {
			_, err = io.ReadFull(c, size[:])
		}
		for left := int64(binary.BigEndian.Uint32(size[:])); err == nil && left > 0 && !stop.Load(); left -= 64 << 10 {
			time.Sleep(time.Second)
			_, err = io.CopyN(io.Discard, c, min(left, 64<<10))
		}
	}
	return err
}

// firstInQueue returns the connection whose reply is first in the queue of a share.
func (f *fixture) firstInQueue(s share) *Conn {
	f.mu.Lock()
	defer f.mu.Unlock()
	state := &f.budget.shares[s]
	state.mu.Lock()
	defer state.mu.Unlock()
	for c := range f.conns {
		if state.queue[0].reservation == &c.replier.memory {
			return c
		}
	}
	return nil
}

func TestSlowConsumersKeepWorkingAndStarveNoOtherClient(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		var stop atomic.Bool
		var consumers sync.WaitGroup
		for i := range 30 {
			c := f.dialWithoutDeadline()
			consumers.Go(func() {
				if err := c.consumeSlowly(&stop); err != nil {
					t.Errorf("consumer %d: consumeSlowly() = %v; want nil", i, err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(45 * time.Second)
		if f.budget.queueLength(fetchReplies) == 0 {
			t.Error("the slow consumers do not exhaust their share")
		}
		for name, request := range map[string][]byte{
			"follower": fromNode(zeroFrame(keyFetch, wideFetchBytes)), "producer": zeroFrame(0, 900<<10),
			"consumer of few partitions": zeroFrame(keyFetch, 100), "listing": zeroFrame(keyList, 0),
		} {
			if c := f.dial(); c.roundTrip(request)+c.roundTrip(request) > 0 {
				t.Errorf("the %s had to wait", name)
			}
		}
		// A fast consumer of many partitions needs the same share. It overtakes the queue, and waits only for one
		// reply to end.
		fast, began := f.sendInBackground(zeroFrame(keyFetch, wideFetchBytes)), time.Now()
		if first := f.firstInQueue(fetchReplies); first.Remote.String() != fast.LocalAddr().String() {
			t.Error("a fast consumer of many partitions is queued behind slow ones")
		}
		if fast.readReply(1); time.Since(began) > contendedFetchBytes/(64<<10)*time.Second {
			t.Errorf("the fast consumer waited for %v; want at most the time of one slow reply", time.Since(began))
		}
		if used := f.MemoryUsed(); used > testBudget {
			t.Errorf("MemoryUsed() = %d; want at most %d", used, testBudget)
		}
		stop.Store(true)
		consumers.Wait()
	})
}

func TestOnlyNodesUseTheirShares(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		f.exhaustShares(readAhead, clientCopies, produceFrames, fetchFrames, otherFrames, largeFrames, fetchReplies, otherReplies,
			clientDecoding)
		for _, request := range [][]byte{
			zeroFrame(keyFetch, wideFetchBytes), zeroFrame(keyFetch, 3<<20), frame(3, 1, 1, metadataBody(5000)),
		} {
			f.sendInBackground(request)
			if f.dial().roundTrip(fromNode(request)) > 0 {
				t.Errorf("a node's request of %d bytes had to wait", len(request))
			}
		}
		for _, s := range []share{fetchFrames, largeFrames, otherFrames} {
			if n := f.budget.queueLength(s); n != 1 {
				t.Errorf("%d clients wait for share %d, want 1", n, s)
			}
		}
	})
}

// An acks=all request waits for a follower's fetch, a JoinGroup for the other members, and a forwarded
// request for the controller. None of them may hold what those requests could need.
func TestWaitingRequestsHoldNoQueuedShare(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		f.exhaustShares(readAhead)
		large := zeroFrame(keyDefer, 100<<10)
		for _, requests := range [][]byte{
			slices.Concat(zeroFrame(keyHandOver, 100<<10), large),
			frame(keyDecodeAndHandOver, 0, 1, metadataBody(5000)),
			frame(keyDecodeAndHandOver, 0, 1, metadataBody(5000)),
			slices.Concat(large, zeroFrame(keyEcho, 100<<10)),
			slices.Concat(bytes.Repeat(zeroFrame(keyDefer, 0), maxDeferred), large),
		} {
			f.sendInBackground(requests)
		}
		if len(f.unanswered) != 3 || len(f.deferred) != 1+maxDeferred {
			t.Errorf("%d requests are parked and %d deferred; want 3 and %d",
				len(f.unanswered), len(f.deferred), 1+maxDeferred)
		}
		for s := produceFrames; s < shareCount; s++ {
			if n := f.budget.shares[s].used.Load(); n != 0 {
				t.Errorf("%d bytes of share %d are held; want 0", n, s)
			}
		}
	})
}

func TestPartialFramesHoldMemoryOnlyForWhatArrived(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		const clients, sent = 20, 20_000
		for range clients {
			f.sendInBackground(zeroFrame(0, 1<<20)[:sent])
		}
		if used := f.MemoryUsed(); used > clients*2*sent {
			t.Errorf("MemoryUsed() = %d; want at most %d", used, clients*2*sent)
		}
	})
}

func TestProducersOvertakeStalledLargeFrames(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		partial := zeroFrame(0, 100<<10)
		binary.BigEndian.PutUint32(partial, 4<<20)
		for range 30 {
			f.sendInBackground(partial)
		}
		if f.dial().roundTrip(zeroFrame(0, 1<<20)) > 0 {
			t.Error("the producer had to wait")
		}
		time.Sleep(f.cfg.SlowFrameTimeout + 2*time.Second)
		if f.budget.queueLength(largeFrames) > 0 || !strings.Contains(f.logs.String(), "no memory for its request") {
			t.Errorf("stalled frames still wait:\n%s", f.logs)
		}
	})
}

func TestSmallProduceRequestsOvertakeSlowUploads(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		f.exhaustShares(readAhead)
		for range 5 {
			f.sendInBackground(zeroFrame(0, 1<<20)[:20_000])
		}
		if f.budget.queueLength(produceFrames) == 0 || f.dial().roundTrip(zeroFrame(0, 100<<10)) > 0 {
			t.Error("the uploads do not queue, or the small request had to wait")
		}
	})
}

func TestFastProducersOvertakeStalledUploads(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		request := zeroFrame(0, 600<<10)
		fast, slow := f.dialWithoutDeadline(), f.dialWithoutDeadline()
		fast.roundTrip(request)
		slow.send(request[:20_000])
		time.Sleep(3 * time.Second)
		slow.roundTrip(request[20_000:])
		for range 30 {
			f.sendInBackground(request[:100_000])
		}
		go slow.Write(request[:100_000])
		synctest.Wait()
		for range 3 {
			if waited := fast.roundTrip(request); waited > 0 {
				t.Errorf("roundTrip() of the fast producer took %v; want 0", waited)
			}
		}
	})
}

// An admin tool lists all topics, and then reads a long description of them slowly.
func TestMetadataOfNamedTopicsOvertakesASlowListing(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		all, named := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataRequest()
		all.Version, named.Version, named.Topics = 12, 12, []kmsg.MetadataRequestTopic{{Topic: new("t")}}
		f.dial().roundTrip(frame(3, 12, 1, all.AppendTo(nil)))
		f.sendInBackground(zeroFrame(keyList, 0))
		f.sendInBackground(frame(3, 12, 1, all.AppendTo(nil)))
		if n := f.budget.queueLength(otherReplies); n != 1 {
			t.Errorf("%d listings of all topics wait, want 1", n)
		}
		if waited := f.dialWithoutDeadline().roundTrip(frame(3, 12, 1, named.AppendTo(nil))); waited > 0 {
			t.Errorf("roundTrip() for one topic took %v; want 0", waited)
		}
	})
}

func TestManyProducersShareLittleMemory(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		var producers sync.WaitGroup
		request := zeroFrame(0, 400<<10)
		for range 20 {
			c := f.dial()
			producers.Go(func() {
				for piece := range slices.Chunk(request, 100<<10) { // so that many frames are partial at once
					c.send(piece)
					time.Sleep(time.Millisecond)
					if used := f.MemoryUsed(); used > testBudget/4+20*smallBufferBytes {
						t.Errorf("MemoryUsed() = %d; want at most a quarter of the budget and the small buffers", used)
					}
				}
				c.readReply(1)
			})
		}
		producers.Wait()
	})
}

func TestReserveRecords_ARefusedConsumerQueuesWithItsNextFetch(t *testing.T) {
	const batchBytes = 1 << 20 // The share for replies has room for one.
	srv := new(Server)
	srv.budget.init(testBudget)
	first, second := &Conn{srv: srv}, &Conn{srv: srv}
	for _, c := range []*Conn{first, second} {
		c.replier.init(&srv.budget)
		c.replier.expect(fetchTraffic, 0)
	}
	got := [3]bool{first.ReserveRecords(batchBytes), second.ReserveRecords(batchBytes), second.ReserveRecords(1000)}
	if want := [3]bool{true, false, true}; got != want {
		t.Fatalf("ReserveRecords() of two large batches and a small one = %v; want %v", got, want)
	}
	second.learnReplySize(&Request{Key: int16(kmsg.Fetch)}, 100)
	second.replier.expect(fetchTraffic, second.replier.lastFetchSize)
	if second.replier.tryReserve() {
		t.Fatal("tryReserve() for the next fetch = true; want false while the first batch is held")
	}
	first.replier.release()
	if !second.replier.tryReserve() || !second.ReserveRecords(batchBytes) {
		t.Error("tryReserve() or ReserveRecords() = false; want true after the first batch was released")
	}
}
