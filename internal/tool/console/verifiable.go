package console

import (
	"encoding/json"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// event is what every line of the verifiable tools begins with.
type event struct {
	Timestamp int64  `json:"timestamp"`
	Name      string `json:"name"`
}

func happened(name string) event { return event{time.Now().UnixMilli(), name} }

// journal prints what happens to a verifiable tool, an object of JSON a line.
type journal struct {
	mu  sync.Mutex // callbacks of the client print too
	out *json.Encoder
}

func newJournal(w io.Writer) *journal {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	return &journal{out: out}
}

func (j *journal) print(e any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	_ = j.out.Encode(e) // nobody is left to tell when standard output is gone
}

// repeatedSignal is how long further signals count as the first. timeout(1) sends two at once.
const repeatedSignal = time.Second

// signals gives the first signal that asks the process to end, until the returned function is called.
func signals() (<-chan os.Signal, func()) {
	got := make(chan os.Signal, 1)
	signal.Notify(got, syscall.SIGINT, syscall.SIGTERM)
	return got, func() { signal.Stop(got) }
}

// ignoreBrokenPipes turns a write to a closed standard output into an error. SIGPIPE would end a consumer
// before it has left its group, and the next member would wait for a whole session.
func ignoreBrokenPipes() { signal.Ignore(syscall.SIGPIPE) }

// signalled is the exit code of a JVM that a signal ended.
func signalled(s os.Signal) int {
	if n, ok := s.(syscall.Signal); ok {
		return 128 + int(n)
	}
	return 1
}
