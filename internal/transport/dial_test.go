package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

type namedConn struct {
	net.Conn
	name   string
	closed *[]string
}

func (c namedConn) Close() error {
	*c.closed = append(*c.closed, c.name)
	return nil
}

func TestDialFirst(t *testing.T) {
	for _, tc := range []struct {
		addrs        []string
		want, closed string
	}{
		{[]string{"open", "other"}, "open", ""},
		{[]string{"refused", "silent", "silent", "open"}, "open", ""},
		{[]string{"late", "open"}, "open", "late"},
		{[]string{"refused", "silent"}, "refused", ""},
		{[]string{"silent", "refused"}, context.DeadlineExceeded.Error(), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var closed []string
			conn, err := dialFirst(ctx, tc.addrs, func(ctx context.Context, addr string) (net.Conn, error) {
				switch addr {
				case "refused":
					return nil, errors.New(addr)
				case "silent":
					<-ctx.Done()
					return nil, ctx.Err()
				case "late":
					<-ctx.Done()
				}
				return namedConn{name: addr, closed: &closed}, nil
			})
			if err != nil && err.Error() != tc.want || err == nil && conn.(namedConn).name != tc.want ||
				append(closed, "")[0] != tc.closed {
				t.Errorf("%v: got %v, %v and closed %v", tc.addrs, conn, err, closed)
			}
		})
	}
}

func TestRotation_AbandonsTheAddressThatAccepted(t *testing.T) {
	var r Rotation
	for i, want := range []string{"hung", "open"} {
		ctx := WithRotation(t.Context(), &r)
		conn, _ := dialFirst(ctx, Rotate(ctx, []string{"restarts", "hung", "open"}),
			func(_ context.Context, addr string) (net.Conn, error) {
				if addr == "restarts" {
					return nil, errors.New("refused")
				}
				return namedConn{name: addr, closed: new([]string)}, nil
			})
		if got := conn.(namedConn).name; got != want || !r.Advance() {
			t.Errorf("dial %d reached %s, want %s and an untried address", i, got, want)
		}
	}
	if got := Rotate(WithRotation(t.Context(), &r), []string{"hung", "restarts"}); got[0] != "restarts" {
		t.Errorf("an address that never accepted lost its place: %v", got)
	}
	if r.Advance() {
		t.Error("a dial that no address accepted is worth repeating")
	}
}

func TestRotation_TriesEachAddressInAnyOrderOfAnswers(t *testing.T) {
	for step := range 3 { // how far the name server turns its records with each query
		var r Rotation
		addrs, tried := []string{"a", "b", "c"}, []string{}
		for i := range 6 {
			ctx := WithRotation(t.Context(), &r)
			tried = append(tried, Rotate(ctx, addrs)[0])
			RecordAccepted(ctx, tried[i])
			if untried := r.Advance(); untried != (i < 2) {
				t.Errorf("step %d, dial %d: untried is %t", step, i, untried)
			}
			addrs = slices.Concat(addrs[step:], addrs[:step])
		}
		if !slices.Equal(slices.Sorted(slices.Values(tried[:3])), []string{"a", "b", "c"}) ||
			!slices.Equal(tried[:3], tried[3:]) {
			t.Errorf("step %d: tried %v", step, tried)
		}
	}
}

func TestRotation_IsBounded(t *testing.T) {
	var r Rotation
	for i := range 2 * maxAbandoned {
		Rotate(WithRotation(t.Context(), &r), []string{strconv.Itoa(i)})
		r.Advance()
	}
	if len(r.abandoned) != maxAbandoned {
		t.Errorf("it holds %d addresses", len(r.abandoned))
	}
}

func TestADialLeavesASilentAddressWhenTheNameChanges(t *testing.T) {
	for later, want := range map[string]error{"new": nil, "old": context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			began, dials := time.Now(), map[string]int{}
			resolve := func(context.Context) ([]string, error) {
				if time.Since(began) < 8*time.Second {
					return []string{"old"}, nil
				}
				return []string{later}, nil
			}
			_, err := dialName(ctx, resolve, func(ctx context.Context, addr string) (net.Conn, error) {
				dials[addr]++
				if addr == "old" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return namedConn{name: addr}, nil
			})
			if !errors.Is(err, want) || dials["old"] != 1 {
				t.Errorf("to %s: %v after the dials %v", later, err, dials)
			}
		})
	}
}

func TestSpreadDials(t *testing.T) {
	for want, addrs := range map[string][]string{
		"near": append(slices.Repeat([]string{"drops"}, 13), "near"),
		"far":  {"far", "near"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var rotation Rotation
			ctx, cancel := context.WithTimeout(SpreadDials(WithRotation(t.Context(), &rotation)), time.Second)
			defer cancel()
			_, err := dialFirst(ctx, addrs, func(ctx context.Context, addr string) (net.Conn, error) {
				delay := map[string]time.Duration{"drops": time.Hour, "far": 300 * time.Millisecond, "near": time.Millisecond}[addr]
				if !clock.Sleep(ctx.Done(), delay) {
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, nil
			})
			if err != nil || rotation.latest != want {
				t.Errorf("reached %q, want %q: %v", rotation.latest, want, err)
			}
		})
	}
}
