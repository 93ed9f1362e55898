//go:build long

package transport

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
)

// A child process has a copy of each of its parent's sockets until it has loaded its program.
func TestReservePort_WhileProcessesStart(t *testing.T) {
	var running sync.WaitGroup
	var done atomic.Bool
	defer running.Wait()
	running.Go(func() {
		defer done.Store(true)
		for range 100 {
			if err := exec.Command(os.Args[0], "-test.list=^$").Run(); err != nil {
				t.Error(err)
			}
		}
	})
	for i := 0; i < 5000 && !done.Load(); i++ {
		reserved, err := ReservePort(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		listener, err := OS().Listen(fmt.Sprint("127.0.0.1:", reserved.Port))
		_ = reserved.Close()
		if err != nil {
			t.Fatal(err)
		}
		_ = listener.Close()
	}
}
