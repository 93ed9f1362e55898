package wire

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport/memnet"
)

// addWaiter fills a share and queues a reservation for it, as if another connection were waiting.
func (f *fixture) addWaiter(s share) {
	waiter := new(reservation)
	release := f.exhaustShares(s)
	f.budget.acquire(waiter, s, 1, 0, nil)
	f.t.Cleanup(func() {
		release()
		f.budget.release(waiter)
	})
}

// wantOnlyConnClosed checks that the only connection was closed and that the log gives the reason. An empty
// reason means that the connection must still be open.
func (f *fixture) wantOnlyConnClosed(reason string) {
	f.t.Helper()
	if open := f.Connections() == 1; open != (reason == "") || !strings.Contains(f.logs.String(), reason) {
		f.t.Errorf("open: %v, want the reason %q:\n%s", open, reason, f.logs)
	}
}

func TestRequestDeadline(t *testing.T) {
	for name, c := range map[string]struct {
		contended        bool
		first, perSecond int
		seconds          int
		reason           string
	}{
		"stalled briefly":        {true, 20_000, 0, 5, ""},
		"stalled":                {true, 20_000, 0, 7, "no progress on a partial request for 5s"},
		"stalled, no contention": {false, 20_000, 0, 500, ""},
		"stalled, holds nothing": {true, 100, 0, 500, ""},
		"young trickle":          {true, 20_000, 1, 29, ""},
		"trickle":                {true, 20_000, 1, 32, "arrives at less than 16 KiB/s"},
		"trickle, no contention": {false, 20_000, 1, 700, ""},
		"slow link":              {true, 20_000, 17 << 10, 35, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withSmallBudget(t, func(t *testing.T, f *fixture) {
				if c.contended {
					f.addWaiter(otherFrames)
				}
				request := zeroFrame(0, 630<<10)
				conn := f.sendInBackground(request[:c.first])
				// Shift the writes away from the deadline checks. A check that coincides with the arrival of a byte skips
				// the connection, because that is not waiting for its client then.
				time.Sleep(time.Second / 2)
				for range c.seconds {
					time.Sleep(time.Second)
					_, _ = conn.Write(request[:c.perSecond])
				}
				f.wantOnlyConnClosed(c.reason)
			})
		})
	}
}

func TestWaitingForMemoryDoesNotCountAgainstTheClient(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		f.exhaustShares(readAhead)
		release, request := f.exhaustShares(produceFrames), zeroFrame(0, 200<<10)
		c := f.sendInBackground(request[:20_000])
		time.Sleep(20 * time.Second)
		release()
		f.addWaiter(produceFrames)
		time.Sleep(20 * time.Second) // The client's TCP has backed off.
		c.roundTrip(request[20_000:])
		if f.cfg.Metrics.MemoryWaits.Load() == 0 || !strings.Contains(f.logs.String(), "waits for memory") {
			t.Errorf("the wait is not counted, or not logged:\n%s", f.logs)
		}
	})
}

func TestReplyDeadline(t *testing.T) {
	for name, c := range map[string]struct {
		contended bool
		perSecond int64
		seconds   int
		reason    string
	}{
		"unread briefly":        {true, 0, 29, ""},
		"unread":                {true, 0, 32, "no progress on a reply for 30s"},
		"unread, no contention": {false, 0, 500, ""},
		"slow reader":           {true, 3 << 10, 40, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withSmallBudget(t, func(t *testing.T, f *fixture) {
				conn := f.sendInBackground(zeroFrame(keyList, 0))
				if c.contended {
					f.addWaiter(otherReplies)
				}
				for range c.seconds {
					time.Sleep(time.Second)
					_, _ = io.CopyN(io.Discard, conn, c.perSecond)
				}
				f.wantOnlyConnClosed(c.reason)
			})
		})
	}
}

func TestUnreadReplyDoesNotKeepADeletedFile(t *testing.T) {
	for body, reason := range map[int]string{0: "", removedFetchBytes: "from a deleted segment for 30s"} {
		withSmallBudget(t, func(_ *testing.T, f *fixture) {
			f.sendInBackground(zeroFrame(1, body))
			time.Sleep(29 * time.Second)
			f.wantOnlyConnClosed("")
			time.Sleep(3 * time.Second)
			f.wantOnlyConnClosed(reason)
		})
	}
}

func TestUnreadListingsAreBounded(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		request := zeroFrame(keyList, 0)
		f.dial().roundTrip(request) // The server learns the size of the reply.
		var clients []*client
		for range 10 {
			clients = append(clients, f.sendInBackground(slices.Concat(request, request)))
		}
		if n := f.budget.queueLength(otherReplies); n != len(clients)-1 {
			t.Errorf("queueLength() = %d with %d clients; want all but one to wait", n, len(clients))
		}
		for range 2 {
			for _, c := range clients {
				c.readReply(1)
				// Let the connection queue its next request now. The replies come in the order of the queue, and
				// this loop reads them in the order of the clients.
				synctest.Wait()
			}
		}
	})
}

func TestStalledFramesEndAtTheIdleTimeout(t *testing.T) {
	withSmallBudget(t, func(t *testing.T, f *fixture) {
		f.sendInBackground(zeroFrame(0, 100<<10)[:20_000])
		f.sendInBackground(zeroFrame(keyList, 0))
		f.exhaustShares(clientDecoding)
		f.sendInBackground(frame(3, 1, 1, metadataBody(5000))) // It waits for the node, so it is not idle.
		time.Sleep(f.cfg.MaxIdle + 2*time.Second)
		if open, closed := f.Connections(), f.cfg.Metrics.IdleClosed.Load(); open != 1 || closed != 2 {
			t.Errorf("Connections() = %d, IdleClosed = %d; want 1 and 2", open, closed)
		}
	})
}

// This needs a real socket, which accepts a short reply without a blocking write.
func TestAnswerRestartsTheIdleTime(t *testing.T) {
	for _, size := range []int{0, 2 * maxShortReplyBytes} {
		f := startServer(t, Config{})
		f.dial().send(frame(keyHandOver, 0, 1, nil))
		r := <-f.unanswered
		lastActivityMs := &r.Conn.stream.lastActivityMs
		lastActivityMs.Store(-time.Minute.Milliseconds()) // as if the request had waited for a minute
		r.ReplyRaw(func(b []byte) []byte { return append(b, make([]byte, size)...) })
		if got := lastActivityMs.Load(); got < 0 {
			t.Errorf("reply of %d bytes: last activity at %d ms of uptime; want the time of the answer", size, got)
		}
	}
}

func TestWaitingRequestPreventsIdleCloseOnlyWhileTheClientIsConnected(t *testing.T) {
	for name, test := range map[string]struct {
		pipelined, closed bool
		want              int64
	}{
		"open":                         {},
		"closed":                       {closed: true, want: 1},
		"closed behind a next request": {pipelined: true, closed: true, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startServer(t, Config{Network: memnet.New().Host("h"), MaxIdle: time.Second})
				c := f.dial()
				c.send(frame(keyHandOver, 0, 1, nil))
				<-f.unanswered
				if test.pipelined {
					c.send(frame(keyEcho, 0, 2, nil))
				}
				if test.closed {
					c.Close()
				}
				time.Sleep(time.Minute)
				if got := f.cfg.Metrics.IdleClosed.Load(); got != test.want {
					t.Errorf("%d closed as idle, want %d", got, test.want)
				}
				c.Close()
				time.Sleep(time.Minute)
			})
		})
	}
}
