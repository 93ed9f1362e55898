package console

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// event holds the fields with which every output line of the verifiable tools begins.
type event struct {
	Timestamp int64  `json:"timestamp"`
	Name      string `json:"name"`
}

func newEvent(name string) event { return event{time.Now().UnixMilli(), name} }

// eventPrinter prints the events of a verifiable tool, one JSON object per line.
type eventPrinter struct {
	mu  sync.Mutex // The client's callbacks print from other goroutines.
	out *json.Encoder
}

func newEventPrinter(w io.Writer) *eventPrinter {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	return &eventPrinter{out: out}
}

func (j *eventPrinter) print(e any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	_ = j.out.Encode(e) // The tools ignore a closed standard output.
}

// repeatedSignalWindow is how long `kalda produce` and `kalda consume` ignore further signals after the
// first, because timeout(1) sends its signal twice: to the process and to its process group.
const repeatedSignalWindow = time.Second

// notifyShutdown delivers SIGINT, SIGTERM and SIGHUP to the channel. The returned function restores their
// default effect, which is to kill the process.
func notifyShutdown() (<-chan os.Signal, func()) {
	got := make(chan os.Signal, 1)
	signal.Notify(got, syscall.SIGINT, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // as it is under nohup
		signal.Notify(got, syscall.SIGHUP)
	}
	return got, func() { signal.Stop(got) }
}

// cancelOnSignal returns a context that ends when a signal arrives on stop. exitCode returns that signal's
// exit code, or 0 if none has arrived.
func cancelOnSignal(stop <-chan os.Signal) (_ context.Context, _ context.CancelFunc, exitCode func() int) {
	ctx, cancel := context.WithCancel(context.Background())
	var code atomic.Int32
	go func() {
		select {
		case s := <-stop:
			code.Store(int32(signalExitCode(s)))
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel, func() int { return int(code.Load()) }
}

// ignoreBrokenPipes turns a write to a closed standard output into an error. Otherwise SIGPIPE would kill a
// consumer before it has left its group, and the group's next member would have to wait until the killed
// consumer's session expires.
func ignoreBrokenPipes() { signal.Ignore(syscall.SIGPIPE) }

// signalExitCode returns the exit code of a JVM that was stopped by the signal.
func signalExitCode(s os.Signal) int {
	if n, ok := s.(syscall.Signal); ok {
		return 128 + int(n)
	}
	return 1
}
