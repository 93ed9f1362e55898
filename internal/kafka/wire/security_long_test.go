//go:build long

package wire

import (
	"bytes"
	"testing"
)

// Replies that are encrypted by other goroutines must arrive complete and exactly once, even if the socket is
// full.
func TestTLSRepliesSurviveAFullSocket(t *testing.T) {
	f := startWithTLS(t, Config{SendBuffer: 4 << 10})
	c := f.dial()
	body := func(i int32) []byte { return bytes.Repeat([]byte{byte(i)}, []int{60_000, largePieceBytes - 16}[i%2]) }
	for i := range int32(8) {
		c.send(frame(keyDefer, 0, i, nil))
		(<-f.deferred).complete(body(i))
	}
	for i := range int32(16) {
		if i >= 8 {
			c.send(frame(keyHandOver, 0, i, nil))
			r := <-f.unanswered
			waitUntil(t, "the connection is reading", r.Conn.waiter.isReading)
			o := r.Begin()
			o.AppendBorrowed(body(i))
			r.End(o)
		}
		if !bytes.Equal(c.readReply(i), body(i)) {
			t.Fatalf("readReply(%d) returned other bytes; want those that the handler gave", i)
		}
	}
}
