package ensemble_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// request returns the frame of a request.
func request(xid int32, op jute.OpCode, body jute.Record) []byte {
	b := (&jute.RequestHeader{Xid: xid, Type: op}).Append(nil)
	if body != nil {
		b = body.Append(b)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
}

// peakHeapGrowth returns the largest growth of the heap, in MiB, that it samples while body runs and shortly
// afterwards.
func peakHeapGrowth(body func()) (most uint64) {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	before := m.HeapAlloc
	done := make(chan struct{})
	go func() {
		defer close(done)
		body()
		time.Sleep(200 * time.Millisecond)
	}()
	for {
		runtime.ReadMemStats(&m)
		most = max(most, m.HeapAlloc)
		select {
		case <-done:
			return (max(most, before) - before) >> 20
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// Pings, authentication and setWatches have xids below 1 and are exempt from globalOutstandingLimit. A write
// with such an xid is not.
func TestWritesWithReservedXidsAreThrottled(t *testing.T) {
	const limit = 20
	faults := vfstest.NewFaults(vfs.NewMem())
	s := serveOnFS(t, faults, fmt.Sprint("-Dzookeeper.globalOutstandingLimit=", limit))
	c := session(t, s)
	faults.Watch(func(_ int, op vfstest.Op, _ string) {
		if op == vfstest.OpSync {
			time.Sleep(3 * time.Millisecond)
		}
	})
	const n = 500
	go func() {
		for range n {
			b := request(0, jute.OpCreate, &jute.CreateRequest{Path: "/n-", ACL: jute.OpenACL(), Flags: jute.FlagPersistentSequential})
			if _, err := c.nc.Write(b); err != nil {
				return
			}
		}
	}()
	most := int64(0)
	for s.View().NodeCount() < n+5 {
		most = max(most, s.Stats().Outstanding)
		if _, err := c.receive(); err != nil {
			t.Fatal(err)
		}
	}
	if most > limit+1 {
		t.Errorf("%d requests in process, %d is the limit", most, limit)
	}
}

// Each new identity makes every ACL check of the connection slower.
func TestIdentitiesAreBounded(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "-Dzookeeper.kalda.maxIdentitiesPerConnection=50")
	c := session(t, s)
	added := 0
	for ; added < 200; added++ {
		auth := &jute.AuthPacket{Scheme: "digest", Auth: fmt.Appendf(nil, "user%d:x", added)}
		if code, err := c.call(jute.OpAuth, auth, nil); err != nil || code != jute.OK {
			break
		}
		same := &jute.AuthPacket{Scheme: "digest", Auth: []byte("user0:x")} // adds nothing
		if code, err := c.call(jute.OpAuth, same, nil); err != nil || code != jute.OK {
			t.Fatal(code, err)
		}
	}
	if added != 49 { // The 50th identity is its address.
		t.Errorf("%d names", added)
	}
	if err := expectClosed(c.nc); err != nil {
		t.Error(err)
	}
}

func TestIdentitiesAreBoundedInBytes(t *testing.T) {
	c := session(t, serveOnFS(t, vfs.NewMem(), ""))
	for i, want := range []jute.Code{jute.OK, jute.AuthFailed} {
		auth := &jute.AuthPacket{Scheme: "digest", Auth: fmt.Appendf(nil, "%600000d:x", i)}
		if code, err := c.call(jute.OpAuth, auth, nil); err != nil || code != want {
			t.Fatalf("identity %d: %v, %v; want %v", i, code, err, want)
		}
	}
}

// Announcing a large frame reserves no memory.
func TestAnnouncedFrames(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "-Dzookeeper.jute.maxbuffer=50000000 -Dzookeeper.maxClientCnxns=0")
	most := peakHeapGrowth(func() {
		for range 100 {
			c, err := dial(s.Addr().String(), nil)
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(c.close)
			frame := append(binary.BigEndian.AppendUint32(nil, 49<<20), make([]byte, 3000)...)
			if _, err := c.nc.Write(frame); err != nil {
				t.Error(err)
			}
		}
	})
	if most > 100 {
		t.Errorf("%d MiB in use for 100 connections", most)
	}
}
