//go:build unix

package tool

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestVerifiableProducer_ASignalEndsItsWaitForAServer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // It never answers.
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	// A child inherits an ignored SIGHUP but not a handled one, so this holds under nohup too.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	defer signal.Stop(handled)
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second) // less than max.block.ms
		defer cancel()
		cmd := exec.CommandContext(ctx, os.Args[0], "verifiable-producer", "--topic", "t", "--bootstrap-server",
			listener.Addr().String())
		cmd.Env = append(os.Environ(), asTool+"=1")
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			_, err = out.Read(make([]byte, 1)) // The tool handles signals before it prints its first event.
		}
		if err == nil {
			err = cmd.Process.Signal(sig)
		}
		if err != nil {
			t.Fatal(err)
		}
		events, _ := io.ReadAll(out)
		err = cmd.Wait()
		if cmd.ProcessState.ExitCode() != 128+int(sig) || !strings.Contains(string(events), "shutdown_complete") {
			t.Errorf("after %v it ended with %v, and printed %s", sig, err, events)
		}
	}
}
