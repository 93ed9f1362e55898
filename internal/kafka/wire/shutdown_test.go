package wire

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"
)

func TestShutdownDropsBufferedRequestsWhenItsContextEnds(t *testing.T) {
	s, err := Listen(Config{Metrics: new(Metrics), Listeners: []Listener{{Name: "L", Host: "127.0.0.1"}}})
	if err != nil {
		t.Fatal(err)
	}
	var served atomic.Int32
	began := make(chan struct{})
	err = s.Serve("L", NewTable(API{Key: keyNoReply, Access: Public, Serve: func(r *Request) {
		if served.Add(1) == 1 {
			close(began)
			for !r.Conn.closing.Load() { // This imitates a slow request, such as a write with flush.messages=1.
				time.Sleep(time.Millisecond)
			}
		}
		r.NoReply()
	}}))
	if err != nil {
		t.Fatal(err)
	}
	(&fixture{Server: s, t: t}).dial().send(bytes.Repeat(frame(keyNoReply, 0, 1, nil), 5))
	<-began
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Shutdown(ctx); served.Load() != 1 {
		t.Errorf("%d requests were served, want only the one in progress", served.Load())
	}
}
