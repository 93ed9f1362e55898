//go:build long

package zkcli

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
)

func TestSaysWhyItWaitsForASilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	printed, errs := io.Pipe()
	go func() {
		defer errs.Close()
		Main(Streams{Out: io.Discard, Err: errs}, []string{"-server", silent.Addr().String(), "-timeout", "300000", "ls", "/"})
	}()
	if line, _ := bufio.NewReader(printed).ReadString('\n'); !strings.Contains(line, "no server has answered yet") {
		t.Errorf("printed %q", line)
	}
	silent.Close()
	io.Copy(io.Discard, printed)
}
