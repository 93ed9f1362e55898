//go:build long

package ensemble_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// largeNode is the size of a znode of which two replies exceed the limit of a client's unsent output.
const largeNode = 800 << 10

// A client that requests large replies and does not read them costs the server no more than the limit of
// unsent output. It gets the replies as soon as it reads.
func TestSmallRequestsLargeReplies(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	c := session(t, s)
	if _, code, err := c.create("/large", 0, string(make([]byte, largeNode))); err != nil || code != jute.OK {
		t.Fatal(code, err)
	}
	var all []byte
	for i := range int32(3000) {
		all = append(all, request(i, jute.OpGetData, &jute.PathWatch{Path: "/large"})...)
	}
	_ = c.nc.SetDeadline(time.Now().Add(testTimeout))
	most := peakHeapGrowth(func() {
		if _, err := c.nc.Write(all); err != nil {
			t.Error(err)
		}
	})
	if most > 150 {
		t.Errorf("%d MiB in use", most)
	}
	for i := range 200 {
		b, err := c.receive()
		if err != nil || len(b) < largeNode || int(binary.BigEndian.Uint32(b)) != i {
			t.Fatalf("reply %d: %d bytes, %v", i, len(b), err)
		}
	}
}

// The memory is also bounded for reads behind a write, which the engine answers.
func TestLargeRepliesBehindAWrite(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "-Dzookeeper.kalda.maxOutgoingBytes=20000000")
	c := session(t, s)
	if _, code, err := c.create("/large", 0, string(make([]byte, largeNode))); err != nil || code != jute.OK {
		t.Fatal(code, err)
	}
	all := request(1, jute.OpSetACL, &jute.SetACLRequest{Path: "/large", ACL: jute.OpenACL(), Version: -1})
	for i := range int32(600) {
		all = append(all, request(2+i, jute.OpGetData, &jute.PathWatch{Path: "/large"})...)
	}
	most := peakHeapGrowth(func() {
		if _, err := c.nc.Write(all); err != nil {
			t.Error(err)
		}
	})
	if most > 200 {
		t.Errorf("%d MiB in use", most)
	}
	if _, code, err := session(t, s).create("/next", 0, ""); err != nil || code != jute.OK {
		t.Error("others are not served:", code, err)
	}
	_ = c.nc.SetDeadline(time.Now().Add(testTimeout))
	for xid := uint32(1); xid <= 100; xid++ {
		if b, err := c.receive(); err != nil || binary.BigEndian.Uint32(b) != xid {
			t.Fatalf("reply %d: %d bytes, %v", xid, len(b), err)
		}
	}
}
