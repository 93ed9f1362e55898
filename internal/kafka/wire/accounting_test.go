//go:build long

package wire

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/obs/traffic"
)

func TestAccounting_CountsEveryByteOf100000ClientIDs(t *testing.T) {
	const reads, perRead = 1000, 100
	var ledger traffic.Ledger
	f := startServer(t, Config{Clients: &ledger})
	c := f.dial()
	var sent, received int
	for read := range reads {
		var frames []byte
		for i := range perRead {
			id := fmt.Appendf(nil, "%03d%c", read, i) // as long as the id that it replaces
			frames = append(frames, bytes.Replace(frame(keyNoReply, 0, 0, nil), []byte("test"), id, 1)...)
		}
		frames = append(frames, frame(keyEcho, 0, 1, []byte("body"))...)
		c.send(frames)
		sent += len(frames)
		received += 8 + len(c.readReply(1))
	}
	f.Shutdown(t.Context())

	clients := ledger.Clients("", 1)
	var got [4]int
	for _, client := range clients {
		got[0] += int(client.Requests)
		got[1] += int(client.BytesIn)
		got[2] += int(client.BytesOut)
		got[3] += client.Connections
	}
	if want := [4]int{reads * (perRead + 1), sent, received, 0}; got != want || len(clients) > 1025 {
		t.Errorf("%d clients have the requests, bytes in, bytes out and connections %v, want %v", len(clients), got, want)
	}
}
