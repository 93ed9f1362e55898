package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// parkingHandler is a handler that parks every request, and answers it after the number of resumes that the
// request asks for. Several goroutines resume and wake its connections at random, also too often and after
// the answer.
type parkingHandler struct {
	t         testing.TB
	mu        sync.Mutex
	conns     []*Conn
	stop      chan struct{}
	wg        sync.WaitGroup
	abandoned atomic.Int32
}

// parkedReply is the state of one parked request. It has no lock, so that the race detector notices if the
// resume function runs on two goroutines at once.
type parkedReply struct {
	size, resumesLeft int
	finished          bool
}

func (h *parkingHandler) serve(r *Request) {
	p := &parkedReply{size: int(binary.BigEndian.Uint32(r.Body)), resumesLeft: int(binary.BigEndian.Uint32(r.Body[4:]))}
	h.mu.Lock()
	if !slices.Contains(h.conns, r.Conn) {
		h.conns = append(h.conns, r.Conn)
	}
	h.mu.Unlock()
	r.Park(time.Now().Add(10*time.Second), func(r *Request) {
		if p.finished {
			h.t.Error("a request was resumed after it was answered or abandoned")
			return
		}
		if r.Abandoned() {
			p.finished = true
			h.abandoned.Add(1)
			return
		}
		if p.resumesLeft--; p.resumesLeft > 0 {
			return
		}
		p.finished = true
		all := bytes.Repeat([]byte{byte(p.size)}, p.size)
		o := r.Begin()
		if r.ResumeValue() == nil {
			o.B = append(o.B, all...)
			r.End(o)
			return
		}
		o.B = append(o.B, all[:p.size/3]...)
		o.AppendBorrowed(all[p.size/3 : p.size/2])
		o.B = append(o.B, all[p.size/2:]...)
		r.End(o)
		clear(all) // After End, the reply must no longer depend on the borrowed bytes.
	})
}

// resumeAtRandom resumes and wakes random connections until the test ends.
func (h *parkingHandler) resumeAtRandom(seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	for {
		select {
		case <-h.stop:
			return
		case <-time.After(time.Duration(rnd.IntN(50)) * time.Microsecond):
		}
		h.mu.Lock()
		var c *Conn
		if n := len(h.conns); n > 0 {
			c = h.conns[rnd.IntN(n)]
		}
		h.mu.Unlock()
		switch {
		case c == nil:
		case rnd.IntN(3) == 0:
			c.Wake()
		case rnd.IntN(2) == 0:
			c.ResumeWith(h)
		default:
			c.Resume()
		}
	}
}

func startParkingServer(t testing.TB) (*parkingHandler, *Server) {
	h := &parkingHandler{t: t, stop: make(chan struct{})}
	s, err := Listen(Config{
		Listeners: []Listener{{Name: "L", Host: "127.0.0.1"}}, SendBuffer: 4 << 10,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve("L", NewTable(API{Key: keyHandOver, ReuseRequest: true, Access: Public, Serve: h.serve})); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		h.wg.Go(func() { h.resumeAtRandom(uint64(i)) })
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		s.Shutdown(ctx)
		close(h.stop)
		h.wg.Wait()
		if n := s.MemoryUsed(); n != 0 {
			t.Errorf("MemoryUsed() = %d after Shutdown; want 0", n)
		}
	})
	return h, s
}

// parkingRequest returns a request that the hub answers with size bytes, after that many resumes.
func parkingRequest(correlationID int32, size, resumes int) []byte {
	body := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(size)), uint32(resumes))
	return frame(keyHandOver, 0, correlationID, body)
}

// When a client resets its connection, the resume function of its parked request is told so exactly once.
func TestParkedRequestsAreAbandonedWhenTheClientResets(t *testing.T) {
	h, s := startParkingServer(t)
	const clients = 20
	for i := range clients {
		nc, err := net.Dial("tcp", s.Addr("L").String())
		if err != nil {
			t.Fatal(err)
		}
		(&client{nc, t}).send(parkingRequest(1, 100, math.MaxInt32))
		waitUntil(t, "the request is parked", func() bool {
			h.mu.Lock()
			defer h.mu.Unlock()
			return len(h.conns) > i
		})
		_ = nc.(*net.TCPConn).SetLinger(0) // Close then sends a reset, which the server's read reports.
		nc.Close()
	}
	waitUntil(t, "all connections are closed", func() bool { return s.Connections() == 0 })
	if n := h.abandoned.Load(); n != clients {
		t.Errorf("%d requests were abandoned, want %d", n, clients)
	}
}

// A client that has closed its sending side still gets the answer.
func TestHalfClosedClientsAreAnswered(t *testing.T) {
	_, s := startParkingServer(t)
	nc, err := net.Dial("tcp", s.Addr("L").String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(hangTimeout))
	c := &client{nc, t}
	c.send(parkingRequest(7, 100, 200))
	_ = nc.(*net.TCPConn).CloseWrite()
	if got := c.readReply(7); len(got) != 100 {
		t.Errorf("readReply() returned %d bytes; want 100", len(got))
	}
}
