package zabnet

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport"
)

type sendOnly struct{ Handler }

func (sendOnly) OnLinkClosed(*Link, error) {}

// Direct writes, partial writes, queued writes and streams share one real socket.
func TestLink_KeepsOrder(t *testing.T) {
	ln, err := transport.OS().Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	p := New(Config{
		Network: transport.OS(), Log: slog.Default(), Handler: sendOnly{}, DialTimeout: time.Minute, MaxQueued: 1 << 30,
	})
	defer p.Close()
	addr := zoocfg.Address{Host: "127.0.0.1", QuorumPort: ln.Addr().(*net.TCPAddr).Port}
	p.SetAddresses([]zoocfg.Server{{ID: 1, Addrs: []zoocfg.Address{addr}}})
	l := p.Dial(1)
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(time.Minute))
	r := jute.PacketReader{R: bufio.NewReader(nc), Limit: 1 << 20}
	rng, data := rand.New(rand.NewPCG(1, 1)), make([]byte, maxDirectWrite-100)
	var sent, received jute.Zxid
	for round := range 6 {
		for range 400 {
			sent++
			packet := jute.Packet{Type: jute.PacketProposal, Zxid: sent, Data: data[:rng.IntN(len(data))]}
			if round%2 == 0 && rng.IntN(20) == 0 {
				l.Stream(func(w io.Writer) error {
					_, err := w.Write(packet.Append(nil))
					return err
				})
			} else {
				l.Send(&packet)
				l.Flush()
			}
		}
		for ; received < sent; received++ {
			if packet, err := r.Read(); err != nil || packet.Zxid != received+1 {
				t.Fatalf("after %v: %v, %v", received, packet.Zxid, err)
			}
		}
	}
	l.Close()
	if _, err := r.Read(); !errors.Is(err, io.EOF) {
		t.Error("after Close:", err)
	}
}
