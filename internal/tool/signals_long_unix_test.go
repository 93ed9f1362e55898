//go:build long && unix

package tool

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestConsume_AFurtherSignalEndsABlockedWrite(t *testing.T) {
	addr := startDefaultNode(t)
	runKalda(t, strings.Repeat("x", 900_000), withLongTimeout("produce t -b "+addr)...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], withLongTimeout("consume t -b " + addr)[1:]...)
	cmd.Env = append(os.Environ(), asTool+"=1")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = out.Read(make([]byte, 1)) // The rest of the record does not fit into the pipe.
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for cmd.Process.Signal(syscall.SIGTERM) == nil {
			time.Sleep(50 * time.Millisecond)
		}
	}()
	if err := cmd.Wait(); cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		t.Errorf("ended with %v", err)
	}
}
