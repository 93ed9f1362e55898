package transport_test

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// named is a Rotator whose name "name" stands for some hosts.
type named struct {
	*transport.AddressRotator
	t         *testing.T
	network   *memnet.Network
	listeners map[string]net.Listener
}

func withName(t *testing.T, hosts []string, test func(*testing.T, named)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		n := named{transport.NewAddressRotator(network.Host("client")), t, network, map[string]net.Listener{}}
		for _, host := range hosts {
			n.listeners[host], _ = network.Host(host).Listen(":1")
		}
		network.SetName("name", hosts...)
		test(t, n)
	})
}

// dial returns both ends of a connection, which must reach the host want.
func (n named) dial(ctx context.Context, want string, untried bool) (ours, theirs net.Conn) {
	n.t.Helper()
	ours, err := n.Dial(ctx, "name:1")
	if err != nil {
		n.t.Fatal(err)
	}
	direct, _ := n.Network.Dial(n.t.Context(), want+":1")
	if ours.RemoteAddr().String() != direct.RemoteAddr().String() || n.HasUntriedAddress("name:1") != untried {
		n.t.Fatalf("reached %s, want %s; HasUntried should be %t", ours.RemoteAddr(), want, untried)
	}
	theirs, _ = n.listeners[want].Accept()
	_, _ = n.listeners[want].Accept()
	return ours, theirs
}

func timeOut(ours, _ net.Conn) {
	_ = ours.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = ours.Read(make([]byte, 1))
	ours.Close()
}

func TestRotator(t *testing.T) {
	withName(t, []string{"a", "b", "c"}, func(t *testing.T, n named) {
		ctx := t.Context()
		// Two silent connections to one address skip only that address, wherever the next answer lists it.
		first, _ := n.dial(ctx, "a", false)
		second, _ := n.dial(ctx, "a", false)
		timeOut(first, nil)
		timeOut(second, nil)
		n.network.SetName("name", "b", "a", "c")
		// An address that has answered is kept.
		ours, theirs := n.dial(ctx, "b", true)
		_, _ = theirs.Write([]byte{1})
		_, _ = ours.Read(make([]byte, 1))
		timeOut(ours, theirs)
		// Nothing is untried after a whole round of silence.
		timeOut(n.dial(ctx, "b", false))
		timeOut(n.dial(ctx, "c", true))
		timeOut(n.dial(ctx, "a", true))
		// A caller's own Rotation takes precedence.
		var own transport.Rotation
		n.dial(transport.WithRotation(ctx, &own), "b", false)
		own.Advance()
		n.dial(transport.WithRotation(ctx, &own), "c", false)
		n.dial(ctx, "b", false)
	})
}

func TestRotator_LeavesAnAddressThatHangsUp(t *testing.T) {
	withName(t, []string{"a", "b"}, func(t *testing.T, n named) {
		ours, theirs := n.dial(t.Context(), "a", false)
		time.AfterFunc(time.Second, func() { ours.Close() }) // A close on this side proves nothing.
		_, _ = ours.Read(make([]byte, 1))
		theirs.Close()
		second, theirs := n.dial(t.Context(), "a", false)
		theirs.Close()
		_, _ = second.Read(make([]byte, 1))
		n.dial(t.Context(), "b", true)
	})
}

func TestRotator_IgnoreHangUps(t *testing.T) {
	withName(t, []string{"a", "b"}, func(t *testing.T, n named) {
		n.IgnoreHangUps = true
		ours, theirs := n.dial(t.Context(), "a", false)
		theirs.Close()
		timeOut(ours, theirs)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		ours, _ = n.dial(ctx, "a", false)
		cancel()
		time.Sleep(time.Minute)
		ours.Close()
		// A TLS handshake closes the connection when the deadline of its context has passed.
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ours, _ = n.dial(ctx, "a", false)
		<-ctx.Done()
		ours.Close()
		n.dial(t.Context(), "b", true)
	})
}

func TestRotator_PassesOnCloseWrite(t *testing.T) {
	withName(t, []string{"a", "b"}, func(t *testing.T, n named) {
		ours, theirs := n.dial(t.Context(), "a", false)
		err := ours.(interface{ CloseWrite() error }).CloseWrite()
		if _, readErr := io.ReadAll(theirs); err != nil || readErr != nil {
			t.Error(err, readErr)
		}
	})
}

func TestRotator_LeavesASingleAddressAlone(t *testing.T) {
	withName(t, []string{"a"}, func(t *testing.T, n named) {
		ours, theirs := n.dial(t.Context(), "a", false)
		timeOut(ours, theirs)
		if _, wrapped := ours.(interface{ NetConn() net.Conn }); wrapped || n.HasUntriedAddress("name:1") {
			t.Errorf("got a %T; HasUntried is %t", ours, n.HasUntriedAddress("name:1"))
		}
	})
}
