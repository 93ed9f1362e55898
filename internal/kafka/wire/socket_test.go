package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// plainNetwork accepts connections that have only the methods of net.Conn, so they have no file descriptor
// and cannot be half closed.
type plainNetwork struct{ transport.Network }

type plainListener struct{ net.Listener }

func (n plainNetwork) Listen(addr string) (net.Listener, error) {
	l, err := n.Network.Listen(addr)
	return plainListener{l}, err
}

func (l plainListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return struct{ net.Conn }{c}, err
}

func onEveryNetwork(t *testing.T, test func(*testing.T, *fixture)) {
	t.Run("descriptor", func(t *testing.T) { test(t, startServer(t, Config{})) })
	t.Run("plain", func(t *testing.T) { test(t, startServer(t, Config{Network: plainNetwork{transport.OS()}})) })
	t.Run("tls", func(t *testing.T) { test(t, startWithTLS(t, Config{})) })
	t.Run("tls-plain", func(t *testing.T) { test(t, startWithTLS(t, Config{Network: plainNetwork{transport.OS()}})) })
	t.Run("memory", func(t *testing.T) { inMemory(t, test) })
}

func inMemory(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) { test(t, startServer(t, Config{Network: memnet.New().Host("h")})) })
}

func TestEveryKindOfReplyOnEveryNetwork(t *testing.T) {
	long, path := bytes.Repeat([]byte("0123456"), 100_000), filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, long, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	onEveryNetwork(t, func(t *testing.T, f *fixture) {
		f.file = file
		c := f.dial()
		for _, x := range []struct {
			key  int16
			body []byte
			want string
		}{
			{keyEcho, long, string(long)},
			{keyParkUntilDeadline, nil, "late"},
			{keyFile, binary.BigEndian.AppendUint32(nil, 300_000), "head" + string(long[10:300_010]) + "tail"},
		} {
			c.send(frame(x.key, 0, 1, x.body))
			if got := c.readReply(1); string(got) != x.want {
				t.Errorf("API %d: got %.20q (%d bytes), want %.20q (%d)", x.key, got, len(got), x.want, len(x.want))
			}
		}
		f.Shutdown(context.Background())
		f.wantClosed(c, "")
	})
}

func TestTrimmedReadBufferHasRoomToRead(t *testing.T) {
	for buffered, want := range map[int]int{1: smallBufferBytes, smallBufferBytes: 2 * smallBufferBytes, largeBufferBytes / 2: largeBufferBytes} {
		r := &reader{srv: new(Server), buffer: newBuffer(largeBufferBytes), end: buffered}
		r.srv.budget.forceAcquire(&r.memory, readAhead, largeBufferBytes)
		r.trim()
		if space := len(r.space()); space == 0 || r.end != buffered || r.srv.MemoryUsed() != int64(want) {
			t.Errorf("trim() kept %d bytes in %d, with room for %d more; want %d in %d, with some room",
				r.end, r.srv.MemoryUsed(), space, buffered, want)
		}
	}
}

func TestRepeatedRefusalsAreRateLimited(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		refuse := func(logged string) {
			c := f.dial()
			c.send(frame(0, 2, 1, nil))
			f.wantClosed(c, logged)
		}
		for range 100 {
			refuse("Produce v2")
		}
		if n := strings.Count(f.logs.String(), "\n"); n != 5 {
			t.Errorf("%d lines for 100 refusals of one client, want 5", n)
		}
		time.Sleep(time.Minute)
		refuse("suppressed=95")
	})
}
