package transport

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// dialStagger is how long one address of a name may stay silent before the next is tried beside it (RFC
// 8305). net.Dialer waits at least 2 s for each, which is the whole timeout of a Raft request.
const dialStagger = 250 * time.Millisecond

// resolveAgainInterval is how often a name is looked up while a dial of it is unanswered.
const resolveAgainInterval = 500 * time.Millisecond

type resolvedKey struct{}

// OnResolved makes a Dial call report with the number of addresses that its name has, before it connects and
// on its own goroutine, and again if the name changes meanwhile. A Dial of an IP address does not call it.
func OnResolved(ctx context.Context, report func(addresses int)) context.Context {
	outer := ctx
	return context.WithValue(ctx, resolvedKey{}, func(addresses int) {
		reportResolved(outer, addresses)
		report(addresses)
	})
}

func reportResolved(ctx context.Context, addresses int) {
	if report, ok := ctx.Value(resolvedKey{}).(func(int)); ok {
		report(addresses)
	}
}

type spreadKey struct{}

// SpreadDials makes a Dial with a deadline start the addresses of its name evenly over the first half of its
// time. It then tries them all, however short the time. If the time is long, a near address that was
// abandoned does not overtake a distant one.
func SpreadDials(ctx context.Context) context.Context {
	return context.WithValue(ctx, spreadKey{}, true)
}

func staggerFor(ctx context.Context, addresses int) time.Duration {
	if deadline, ok := ctx.Deadline(); ok && ctx.Value(spreadKey{}) != nil {
		return time.Until(deadline) / time.Duration(2*addresses-1)
	}
	return dialStagger
}

func (osNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || net.ParseIP(host) != nil {
		return dial(ctx, addr)
	}
	resolve := func(ctx context.Context) ([]string, error) {
		addrs, err := osResolver.resolveForDial(ctx, host)
		for i, ip := range addrs {
			addrs[i] = net.JoinHostPort(ip, port)
		}
		return addrs, err
	}
	return dialName(ctx, resolve, dial)
}

type resolveFunc func(context.Context) ([]string, error)

// dialName dials the addresses of a name, and starts over when the name gets a new one. The old address of a
// pod drops packets, so the dial would otherwise last for its whole timeout.
func dialName(
	ctx context.Context, resolve resolveFunc, dial func(context.Context, string) (net.Conn, error),
) (net.Conn, error) {
	addrs, err := resolve(ctx)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	var tried []string // all so far, because a name server may answer with another subset each time
	for {
		tried = append(tried, addrs...)
		attempt, cancel := context.WithCancel(ctx)
		moved := make(chan []string, 1)
		go func() {
			moved <- awaitNewAddress(attempt, resolve, tried)
			cancel()
		}()
		conn, err := dialFirst(attempt, Rotate(ctx, addrs), dial)
		cancel()
		addrs = <-moved
		if err == nil || addrs == nil {
			return conn, err
		}
	}
}

// awaitNewAddress returns the first answer with an address that is not among tried, or nil when ctx ends.
func awaitNewAddress(ctx context.Context, resolve resolveFunc, tried []string) []string {
	isNew := func(addr string) bool { return !slices.Contains(tried, addr) }
	for clock.Sleep(ctx.Done(), resolveAgainInterval) {
		if addrs, err := resolve(ctx); err == nil && slices.ContainsFunc(addrs, isNew) {
			return addrs
		}
	}
	return nil
}

type dialResult struct {
	index int
	conn  net.Conn
	err   error
}

// dialFirst returns the first connection that any of addrs accepts, or else the error of the first address.
// The next address is dialed when an attempt fails or has had its time.
func dialFirst(
	ctx context.Context, addrs []string, dial func(context.Context, string) (net.Conn, error),
) (conn net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialResult)
	step := staggerFor(ctx, len(addrs))
	for next, pending := 0, 0; pending > 0 || conn == nil && next < len(addrs); {
		var stagger <-chan time.Time
		if i := next; conn == nil && i < len(addrs) {
			next, pending, stagger = next+1, pending+1, time.After(step)
			go func() {
				c, err := dial(ctx, addrs[i])
				results <- dialResult{i, c, err}
			}()
		}
		select {
		case <-stagger:
		case r := <-results:
			switch pending--; {
			case r.err == nil && conn == nil:
				conn = r.conn
				RecordAccepted(ctx, addrs[r.index])
				cancel()
			case r.err == nil:
				_ = r.conn.Close()
			case r.index == 0:
				err = r.err
			}
		}
	}
	if conn != nil {
		return conn, nil
	}
	return nil, err
}
