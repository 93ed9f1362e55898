package ensemble_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

// serveOnFS starts a server in this process on the given file system. flags are -D settings.
func serveOnFS(t *testing.T, fsys vfs.FS, flags string) *ensemble.Server {
	t.Helper()
	cfg, _, err := zoocfg.FromArgs([]string{"1", "/zk"}, "-Dzookeeper.preAllocSize=64 "+flags)
	if err != nil {
		t.Fatal(err)
	}
	cfg.ClientAddr = "127.0.0.1:0"
	s, err := ensemble.Start(context.Background(), ensemble.Options{Config: cfg, FS: fsys, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop() })
	return s
}

func session(t *testing.T, s *ensemble.Server) *client {
	t.Helper()
	c, err := dial(s.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return c
}

// expectClosed returns an error unless the server ends the connection without sending another byte.
func expectClosed(nc net.Conn) error {
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	switch b, err := io.ReadAll(nc); {
	case len(b) > 0:
		return fmt.Errorf("an answer of %d bytes: %x", len(b), b[:min(len(b), 60)])
	case err != nil && !errors.Is(err, syscall.ECONNRESET):
		return err
	}
	return nil
}

// A wrong session password is refused, and does not disturb the session's own connection.
func TestWrongPassword(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	c := session(t, s)
	for _, other := range []*client{
		{session: c.session, password: make([]byte, 16)},
		{session: c.session},
		{session: c.session + 1, password: c.password},
	} {
		if d, err := dial(s.Addr().String(), other); err == nil {
			t.Errorf("a wrong password got session %v, while the owner has %v", d.session, c.session)
		}
	}
	unknown := ztree.SessionPassword(c.session + 77)
	if _, err := dial(s.Addr().String(), &client{session: c.session + 77, password: unknown[:]}); err == nil {
		t.Error("an unknown session was resumed")
	}
	if _, code, err := c.create("/a", 0, ""); err != nil || code != jute.OK {
		t.Error("the session's connection is disturbed:", code, err)
	}
	d, err := dial(s.Addr().String(), c) // The session's owner reconnects.
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	if err := expectClosed(c.nc); err != nil {
		t.Error("the session is on two connections:", err)
	}
}

// TestBadRequests checks which requests are answered with an error, and which end the connection.
func TestBadRequests(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	path := jute.AppendString(nil, "/a")
	huge := jute.AppendInt(nil, 1<<31-1)
	minus := jute.AppendInt(nil, -7)
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	create := func(path string, flags int32) []byte {
		return (&jute.CreateRequest{Path: path, ACL: jute.OpenACL(), Flags: flags}).Append(nil)
	}
	ttl := (&jute.CreateTTLRequest{Path: "/t", ACL: jute.OpenACL(), Flags: 5, TTL: 1}).Append(nil)
	auth := func(scheme string) []byte {
		return (&jute.AuthPacket{Scheme: scheme, Auth: []byte("nobody")}).Append(nil)
	}
	const ends = true
	for _, c := range []struct {
		name string
		op   jute.OpCode
		body []byte
		code jute.Code
		ends bool
	}{
		{"a read without a body", jute.OpGetData, nil, jute.MarshallingError, false},
		{"a read without its flag", jute.OpGetData, path, jute.MarshallingError, false},
		{"a read of a null path", jute.OpExists, jute.AppendBool(jute.AppendNull(nil), true), jute.MarshallingError, false},
		{"a huge string", jute.OpGetChildren, join(huge, path), jute.MarshallingError, false},
		{"a negative string", jute.OpGetACL, minus, jute.MarshallingError, false},
		{"the empty path is the root", jute.OpExists, jute.AppendBool(jute.AppendString(nil, ""), false), jute.OK, false},
		{"an odd path", jute.OpGetData, jute.AppendBool(jute.AppendString(nil, "a//b"), false), jute.NoNode, false},
		{"a write without a body", jute.OpDelete, nil, jute.MarshallingError, false},
		{"a write without its version", jute.OpSetData, join(path, jute.AppendNull(nil)), jute.MarshallingError, false},
		{"a write of huge data", jute.OpSetData, join(path, huge), jute.MarshallingError, false},
		{"more ACL entries than bytes", jute.OpSetACL, join(path, huge, minus), jute.MarshallingError, false},
		{"a create without flags", jute.OpCreate, create("/a", 0)[:20], jute.MarshallingError, false},
		{"a multi without an end", jute.OpMulti, nil, jute.MarshallingError, false},
		{"a multi of a read", jute.OpMulti, (&jute.MultiHeader{Type: jute.OpGetData, Err: -1}).Append(nil), jute.MarshallingError, false},
		{"a path that is no UTF-8", jute.OpCreate, create("/\xff\xfe", 0), jute.BadArguments, false},
		{"a path of an unpaired surrogate", jute.OpCreate, create("/\xed\xa0\x80", 0), jute.BadArguments, false},
		{"a path with a NUL", jute.OpCreate, create("/a\x00b", 0), jute.BadArguments, false},
		{"a path without a slash", jute.OpCreate, create("a", 0), jute.BadArguments, false},
		{"unknown create flags", jute.OpCreate, create("/a", 99), jute.BadArguments, false},
		{"a deep path without a parent", jute.OpCreate, create(strings.Repeat("/a", 100_000), 0), jute.NoNode, false},
		{"a time to live, switched off", jute.OpCreateTTL, ttl, jute.Unimplemented, false},
		{"an unknown mode of addWatch", jute.OpAddWatch, jute.AppendInt(path[:6:6], 9), jute.MarshallingError, false},
		{"no watch of that type", jute.OpRemoveWatches, jute.AppendInt(path[:6:6], 3), jute.NoWatcher, false},
		{"an unknown type of watch", jute.OpCheckWatches, jute.AppendInt(path[:6:6], 9), jute.MarshallingError, false},
		{"more watches than bytes", jute.OpSetWatches, join(make([]byte, 8), huge), jute.MarshallingError, false},
		{"an unknown authentication scheme", jute.OpAuth, auth("what"), jute.AuthFailed, ends},
		{"digest credentials without a colon", jute.OpAuth, auth("digest"), jute.OK, false},
		{"an unknown opcode", 12345, path, jute.Unimplemented, ends},
		{"check by itself", jute.OpCheck, jute.AppendInt(path[:6:6], 1), jute.Unimplemented, ends},
		{"deleteContainer from a client", jute.OpDeleteContainer, path, jute.Unimplemented, ends},
		{"createSession from a client", jute.OpCreateSession, jute.AppendInt(nil, 5), jute.Unimplemented, ends},
		{"a transaction's type", jute.OpError, jute.AppendInt(nil, 5), jute.Unimplemented, ends},
	} {
		a := session(t, s)
		if err := a.expectError(c.op, c.body, c.code, c.ends); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	// None of the requests has created a znode.
	if n := s.View().NodeCount(); n != 5 {
		t.Errorf("%d nodes", n)
	}
}

// expectError sends a request and checks its error code. It then checks that the connection ends, or that it
// still answers a valid request.
func (c *client) expectError(op jute.OpCode, body []byte, want jute.Code, ends bool) error {
	c.xid++
	b, err := c.exchange(append((&jute.RequestHeader{Xid: c.xid, Type: op}).Append(nil), body...))
	if err != nil {
		return err
	}
	var h jute.ReplyHeader
	h.Decode(jute.NewDecoder(b, 0))
	if h.Xid != c.xid || h.Err != want {
		return fmt.Errorf("%+v, and not %v", h, want)
	}
	if ends {
		if unknown := want == jute.Unimplemented; unknown && h.Zxid != -1 {
			return fmt.Errorf("zxid %v", h.Zxid)
		}
		return expectClosed(c.nc)
	}
	code, err := c.call(jute.OpGetData, &jute.PathWatch{Path: "/zookeeper"}, nil)
	if err == nil && code != jute.OK {
		err = fmt.Errorf("then %v", code)
	}
	return err
}

// Malformed writes never reach the log. Well-formed writes that fail do.
func TestMalformedWritesTakeNoZxid(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	c := session(t, s)
	zxid := s.View().Zxid()
	for range 10 {
		if err := c.expectError(jute.OpSetData, jute.AppendString(nil, "/a"), jute.MarshallingError, false); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.View().Zxid(); got != zxid {
		t.Errorf("zxid %v after %v", got, zxid)
	}
	if _, code, err := c.create("/x/y", 0, ""); err != nil || code != jute.NoNode || s.View().Zxid() != zxid+1 {
		t.Errorf("%v %v: zxid %v after %v", code, err, s.View().Zxid(), zxid)
	}
}

// The reply to a ping has the ping xid, whatever xid was sent.
func TestPings(t *testing.T) {
	c := session(t, serveOnFS(t, vfs.NewMem(), ""))
	for _, xid := range []int32{jute.XidPing, 7, 0} {
		b, err := c.exchange((&jute.RequestHeader{Xid: xid, Type: jute.OpPing}).Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		var h jute.ReplyHeader
		if h.Decode(jute.NewDecoder(b, 0)); h.Xid != jute.XidPing || h.Err != jute.OK || h.Zxid == 0 {
			t.Errorf("the reply to a ping with xid %d is %+v; want XidPing, OK and a zxid", xid, h)
		}
	}
}

// Requests are decoded alike whether they arrive byte by byte or many at once.
func TestRequestsInPieces(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	nc, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	var all []byte
	add := func(b []byte) { all = append(binary.BigEndian.AppendUint32(all, uint32(len(b))), b...) }
	add((&jute.ConnectRequest{Timeout: 30000, Password: make([]byte, 16)}).Append(nil))
	const n = 40
	for i := range n {
		r := &jute.CreateRequest{Path: fmt.Sprintf("/n%d", i), Data: make([]byte, i*10), ACL: jute.OpenACL()}
		add(r.Append((&jute.RequestHeader{Xid: int32(2 * i), Type: jute.OpCreate}).Append(nil)))
		get := &jute.PathWatch{Path: r.Path}
		add(get.Append((&jute.RequestHeader{Xid: int32(2*i + 1), Type: jute.OpGetData}).Append(nil)))
	}
	go func() {
		for i := range 500 {
			if _, err := nc.Write(all[i : i+1]); err != nil {
				return
			}
		}
		_, _ = nc.Write(all[500:])
	}()
	c := &client{nc: nc}
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	if _, err := c.receive(); err != nil {
		t.Fatal(err)
	}
	for i := range 2 * n {
		b, err := c.receive()
		if err != nil {
			t.Fatal(i, err)
		}
		d := jute.NewDecoder(b, 0)
		var h jute.ReplyHeader
		if h.Decode(d); h.Xid != int32(i) || h.Err != jute.OK {
			t.Fatalf("reply %d: %+v", i, h)
		}
		if data := d.Rest(); i%2 == 1 && int(binary.BigEndian.Uint32(data)) != i/2*10 {
			t.Errorf("reply %d is of %x", i, data[:4])
		}
	}
}

// Requests that follow closeSession are not executed.
func TestAfterClose(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "")
	c := session(t, s)
	head := func(op jute.OpCode) []byte { return (&jute.RequestHeader{Xid: 1, Type: op}).Append(nil) }
	if err := errors.Join(c.send(head(jute.OpCloseSession)), c.send(append(head(jute.OpCreate),
		(&jute.CreateRequest{Path: "/late", ACL: jute.OpenACL()}).Append(nil)...))); err != nil {
		t.Fatal(err)
	}
	b, err := c.receive()
	if err != nil || binary.BigEndian.Uint32(b[12:]) != 0 {
		t.Fatalf("the reply to closeSession is %x, %v; want error code 0", b, err)
	}
	if err := expectClosed(c.nc); err != nil {
		t.Error(err)
	}
	if _, err := dial(s.Addr().String(), c); err == nil {
		t.Error("the closed session was resumed")
	}
	if _, ok := s.View().Lookup("/late"); ok {
		t.Error("a request after closeSession was executed")
	}
}

// The limit on one connection's watches does not affect other clients, and the watches end with the
// connection.
func TestWatchesAreBounded(t *testing.T) {
	const limit = 5000
	s := serveOnFS(t, vfs.NewMem(), fmt.Sprint("-Dzookeeper.kalda.maxWatchesPerConnection=", limit))
	c := session(t, s)
	refused := 0
	const burst = 500
	for i := 0; i < 2*limit; i += burst {
		for j := range burst {
			b := (&jute.RequestHeader{Xid: int32(i + j), Type: jute.OpExists}).Append(nil)
			if err := c.send((&jute.PathWatch{Path: fmt.Sprintf("/w/%d", i+j), Watch: true}).Append(b)); err != nil {
				t.Fatal(err)
			}
		}
		for range burst {
			b, err := c.receive()
			if err != nil {
				t.Fatal(err)
			}
			var h jute.ReplyHeader
			if h.Decode(jute.NewDecoder(b, 0)); h.Err == jute.QuotaExceeded {
				refused++
			}
		}
	}
	if n := watches(s); refused != limit || n != limit {
		t.Errorf("%d refused, %d are set", refused, n)
	}
	all := &jute.SetWatches{Version2: true}
	for i := range limit + 1 {
		all.Persistent = append(all.Persistent, fmt.Sprintf("/p/%d", i))
	}
	other := session(t, s)
	if code, err := other.call(jute.OpSetWatches2, all, nil); err != nil || code != jute.QuotaExceeded {
		t.Errorf("more than the limit at once: %v %v", code, err)
	}
	if _, code, err := other.create("/x", 0, ""); err != nil || code != jute.OK {
		t.Error(code, err)
	}
	c.close()
	for end := time.Now().Add(testTimeout); watches(s) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d watches outlive their connection", watches(s))
		}
	}
}

func watches(s *ensemble.Server) int {
	_, _, n := s.WatchSummary()
	return n
}

// A write that does not fit on the disk is not acknowledged, and the server stops and reports the cause. The
// acknowledged writes are there after a restart with free space.
func TestFullDisk(t *testing.T) {
	for nth := 1; nth < 12; nth += 3 {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		s := serveOnFS(t, faults, "-Dzookeeper.snapCount=100000")
		c := session(t, s)
		faults.Fail(vfstest.OpWrite, "log.", nth, vfstest.Fault{Err: syscall.ENOSPC, Short: 40, Forever: true})
		acked := 0
		for ; ; acked++ {
			if _, code, err := c.create(fmt.Sprintf("/n%d", acked), 0, "x"); err != nil {
				break
			} else if code != jute.OK || acked > 100 {
				t.Fatal(code, acked)
			}
		}
		select {
		case err := <-s.Fatal():
			if !errors.Is(err, syscall.ENOSPC) {
				t.Error(err)
			}
		case <-time.After(testTimeout):
			t.Fatal("the server has not stopped")
		}
		if _, err := dial(s.Addr().String(), nil); err == nil {
			t.Error("the failed server accepts clients")
		}
		_ = s.Stop()
		faults.Clear()
		s = serveOnFS(t, disk, "")
		for i := range acked {
			if _, ok := s.View().Lookup(fmt.Sprintf("/n%d", i)); !ok {
				t.Errorf("write %d of %d is lost", i, acked)
			}
		}
		if _, code, err := session(t, s).create("/again", 0, ""); err != nil || code != jute.OK {
			t.Error(code, err)
		}
	}
}

// If a snapshot cannot be written, the server keeps running and keeps the logs that the snapshot would
// replace.
func TestNoRoomForASnapshot(t *testing.T) {
	disk := vfs.NewMem()
	faults := vfstest.NewFaults(disk)
	s := serveOnFS(t, faults, "-Dzookeeper.snapCount=10")
	faults.Fail(vfstest.OpWrite, "snapshot.", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	c := session(t, s)
	for i := range 100 {
		if _, code, err := c.create(fmt.Sprintf("/n%d", i), 0, "x"); err != nil || code != jute.OK {
			t.Fatal(code, err)
		}
	}
	if err := s.Stop(); err != nil {
		t.Error(err)
	}
	s = serveOnFS(t, disk.AfterKill(), "")
	if n := s.View().NodeCount(); n != 105 {
		t.Errorf("%d nodes", n)
	}
}
