package serve

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/pprof"
	"syscall"
	"time"
)

// repeatedSignalWindow is how long a repeated signal counts as the same request to stop. timeout(1) and many
// supervisors signal a process and then its process group, so the process gets the signal twice.
const repeatedSignalWindow = time.Second

// handleSignals treats signals as a JVM does. SIGTERM, SIGINT and SIGHUP cancel the returned context, and
// SIGQUIT prints all goroutines' stacks without stopping. Unlike in a JVM, a second SIGTERM or SIGINT kills
// the process, if it arrives after repeatedSignalWindow.
func (p *process) handleSignals() (ctx context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	stop, hangup, quit := make(chan os.Signal, 1), make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(quit, syscall.SIGQUIT)
	if !signal.Ignored(syscall.SIGHUP) { // Under nohup, SIGHUP must stay ignored.
		signal.Notify(hangup, syscall.SIGHUP)
	}
	released := make(chan struct{})
	go func() {
		for {
			select {
			case s := <-stop:
				cancel(fmt.Errorf("signal: %s", s))
				time.AfterFunc(repeatedSignalWindow, func() { signal.Stop(stop) })
			case s := <-hangup:
				cancel(fmt.Errorf("signal: %s", s))
			case <-quit:
				_ = pprof.Lookup("goroutine").WriteTo(p.out, 2) // There is nowhere else to report an error.
			case <-released:
				return
			}
		}
	}()
	return ctx, func() {
		signal.Stop(stop)
		signal.Stop(hangup)
		signal.Stop(quit)
		close(released)
		cancel(nil)
	}
}
