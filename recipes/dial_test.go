package recipes

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// addressedConn is a pipe with a remote address.
type addressedConn struct {
	net.Conn
	remote string
}

func (c addressedConn) RemoteAddr() net.Addr { return &net.UnixAddr{Name: c.remote} }

func TestDefaultDialLeavesOnlyASilentAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ips, dials := newRotatingDialer(), []string{"a", "b"}, 0
		d.lookup = func(context.Context, string) ([]string, error) {
			if dials++; dials > 2 {
				slices.Reverse(ips) // The name server turns its records.
			}
			return append([]string{"drops", "refuses"}, ips...), nil
		}
		d.connect = func(ctx context.Context, _, address string) (net.Conn, error) {
			switch address {
			case "drops:1":
				<-ctx.Done()
				return nil, ctx.Err()
			case "refuses:1":
				return nil, errors.New("refused")
			}
			ours, _ := net.Pipe()
			return addressedConn{ours, address}, nil
		}
		for i, step := range []struct {
			want     string
			timesOut bool
		}{{"a:1", false}, {"a:1", true}, {"b:1", false}, {"b:1", false}, {"b:1", true}, {"a:1", false}} {
			began := time.Now()
			conn, err := d.dial(t.Context(), "tcp", "name:1")
			if err != nil || conn.RemoteAddr().String() != step.want || time.Since(began) > dialStagger {
				t.Fatalf("dial %d: %v, %v after %v; want %s", i, conn, err, time.Since(began), step.want)
			}
			if step.timesOut {
				_ = conn.SetReadDeadline(time.Now())
				_, _ = conn.Read(make([]byte, 1))
			}
			conn.Close()
		}
	})
}

func TestDefaultDialLeavesAnAddressThatHangsUp(t *testing.T) {
	d := newRotatingDialer()
	d.lookup = func(context.Context, string) ([]string, error) { return []string{"a", "b"}, nil }
	d.connect = func(_ context.Context, _, address string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		return addressedConn{ours, address}, theirs.Close()
	}
	for _, want := range []string{"a:1", "b:1", "a:1"} {
		conn, err := d.dial(t.Context(), "tcp", "name:1")
		if err != nil || conn.RemoteAddr().String() != want {
			t.Fatalf("got %v, %v; want %s", conn, err, want)
		}
		_, _ = conn.Read(make([]byte, 1))
		conn.Close()
	}
}

func TestDefaultDialGetsPastAddressesThatDropPackets(t *testing.T) {
	for _, dead := range []int{1, 3, 4, 13} {
		synctest.Test(t, func(t *testing.T) {
			d := newRotatingDialer()
			d.lookup = func(context.Context, string) (ips []string, _ error) {
				for i := range dead {
					ips = append(ips, strconv.Itoa(i))
				}
				return append(ips, "live"), nil
			}
			d.connect = func(ctx context.Context, _, address string) (net.Conn, error) {
				if deadline, _ := ctx.Deadline(); address == "live:1" && time.Now().Before(deadline) {
					return addressedConn{remote: address}, nil
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			start := time.Now()
			if _, err := d.dial(ctx, "tcp", "name:1"); err != nil || time.Since(start) > time.Second/2 {
				t.Fatalf("%d dead addresses, after %v: %v", dead, time.Since(start), err)
			}
		})
	}
}

func TestDefaultDialPrefersADistantAddressToANearSilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newRotatingDialer()
		d.lookup = func(context.Context, string) ([]string, error) { return []string{"near", "far"}, nil }
		d.connect = func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "far:1" {
				time.Sleep(300 * time.Millisecond)
			}
			ours, theirs := net.Pipe()
			return addressedConn{ours, address}, theirs.Close()
		}
		d.recordSilence("name:1", "near:1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if conn, err := d.dial(ctx, "tcp", "name:1"); err != nil || conn.RemoteAddr().String() != "far:1" {
			t.Errorf("dialed %v: %v", conn, err)
		}
	})
}
