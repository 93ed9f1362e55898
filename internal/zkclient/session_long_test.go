//go:build long

package zkclient

import (
	"bufio"
	"context"
	"net"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport"
)

func TestSession_ComesBackWithIdentitiesAndWatches(t *testing.T) {
	s, peers, events := cluster(t, Config{Chroot: "/app"})
	first := <-peers
	first.accept(jute.ConnectResponse{Timeout: 60000, SessionID: 7})
	next(t, events)

	s.AddAuth("digest", []byte("u:p"))
	first.expect(jute.OpAuth, nil)
	done := make(chan error)
	go func() {
		_, _, err := s.Get(t.Context(), "/a", true)
		done <- err
	}()
	var asked jute.PathWatch
	h := first.expect(jute.OpGetData, &asked)
	if asked.Path != "/app/a" {
		t.Errorf("asked for %q", asked.Path)
	}
	first.reply(jute.ReplyHeader{Xid: h.Xid, Zxid: 40}, &jute.GetDataResponse{})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	go func() { done <- s.AddWatch(t.Context(), "/b", jute.AddPersistentRecursive) }()
	h = first.expect(jute.OpAddWatch, nil)
	first.reply(jute.ReplyHeader{Xid: h.Xid, Zxid: 41}, &jute.IntResponse{})
	if err := <-done; err != nil {
		t.Fatal(err)
	}

	go func() { done <- s.Delete(t.Context(), "/x", -1) }()
	first.expect(jute.OpDelete, nil)
	first.conn.Close()
	if err := <-done; CodeOf(err) != ConnectionLoss {
		t.Errorf("a request whose reply was lost: %v", err)
	}
	if got := next(t, events); got != "WatchedEvent state:Disconnected type:None path:null zxid: -1" {
		t.Error(got)
	}

	second := <-peers
	req := second.accept(jute.ConnectResponse{Timeout: 60000, SessionID: 7})
	if req.SessionID != 7 || req.LastZxidSeen != 41 || req.Password[0] != 7 {
		t.Errorf("the session comes back as %+v", req)
	}
	second.expect(jute.OpAuth, nil)
	restored := jute.SetWatches{Version2: true}
	if h := second.expect(jute.OpSetWatches2, &restored); h.Xid != jute.XidSetWatches {
		t.Errorf("xid %d", h.Xid)
	}
	want := jute.SetWatches{
		Version2: true, RelativeZxid: 41, Data: []string{"/app/a"}, Exist: []string{}, Child: []string{},
		Persistent: []string{}, PersistentRecursive: []string{"/app/b"},
	}
	if diff := cmp.Diff(want, restored); diff != "" {
		t.Error(diff)
	}
	next(t, events)
	second.reply(jute.ReplyHeader{Xid: jute.XidNotification, Zxid: 50},
		&jute.WatcherEvent{Type: jute.EventNodeDeleted, State: 3, Path: "/app/b/c"})
	if got := next(t, events); got != "WatchedEvent state:SyncConnected type:NodeDeleted path:/b/c zxid: 50" {
		t.Error(got)
	}
	closing := make(chan struct{})
	go func() { s.Close(); close(closing) }()
	h = second.expect(jute.OpCloseSession, nil)
	second.reply(jute.ReplyHeader{Xid: h.Xid, Zxid: 51}, nil)
	<-closing
	if got := next(t, events); got != "WatchedEvent state:Closed type:None path:null zxid: -1" {
		t.Error(got)
	}
}

func TestSession_Expires(t *testing.T) {
	s, peers, events := cluster(t, Config{})
	p := <-peers
	p.accept(jute.ConnectResponse{Timeout: 60000, SessionID: 7})
	next(t, events)
	p.conn.Close()
	next(t, events)
	p = <-peers
	p.accept(jute.ConnectResponse{})
	if got := next(t, events); got != "WatchedEvent state:Expired type:None path:null zxid: -1" {
		t.Error(got)
	}
	if _, err := s.Exists(t.Context(), "/", false); CodeOf(err) != jute.SessionExpired {
		t.Errorf("after the end: %v", err)
	}
}

// The first address of the name accepts connections and closes them, as a server without a quorum does.
func TestSession_TriesAllAddressesOfAName(t *testing.T) {
	peers := make(chan *peer, 1)
	s := Open(Config{Servers: []string{"all"}, Network: dialFunc(func(ctx context.Context, _ string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		if transport.Rotate(ctx, []string{"closes", "serves"})[0] == "closes" {
			return ours, theirs.Close()
		}
		peers <- &peer{t, theirs, bufio.NewReader(theirs)}
		return ours, nil
	})})
	defer s.Abandon()
	(<-peers).accept(jute.ConnectResponse{Timeout: 60000, SessionID: 7})
	if err := s.WaitConnected(t.Context()); err != nil {
		t.Fatal(err)
	}
}
