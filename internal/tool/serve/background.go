package serve

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/platform"
)

// Spawn passes the paths of the log files to its child in these variables. The child reports its state on the
// file descriptor parentPipeFD.
const (
	outFileVariable = "KALDA_DAEMON_OUT"
	logFileVariable = "KALDA_DAEMON_LOG"
	parentPipeFD    = 3
)

// The states that the child writes to the pipe.
const (
	stateStarted = 's'
	stateWaiting = 'w' // the local part of the start has succeeded, and the server waits for its peers
)

const (
	// startTimeout is how long Spawn waits for a server that is still recovering its data.
	startTimeout = time.Minute
	// peerWaitTimeout is how much longer Spawn waits once a server reports stateWaiting. It is short, because
	// the caller might not start the server's peers until Spawn has returned.
	peerWaitTimeout = time.Second
	// maxFailureText bounds what Spawn quotes from the output of a failed start.
	maxFailureText = 4 << 10
)

// LogFiles are the two files to which a server in the background writes the same log lines. Both files rotate
// by size.
type LogFiles struct {
	Out string // also gets standard error, and is rotated at each start
	Log string // continues across restarts
}

// Spawn runs this program with the arguments as a background process, detached from the terminal, and waits
// until the server has started or failed. If the server is still starting when the wait ends, started is
// false.
func Spawn(files LogFiles, args ...string) (pid int, started bool, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, false, err
	}
	if err := rotate(files.Out, keptLogs); err != nil {
		return 0, false, err
	}
	out, err := openLog(files.Out)
	if err != nil {
		return 0, false, err
	}
	defer out.Close()
	states, childEnd, err := os.Pipe()
	if err != nil {
		return 0, false, err
	}
	defer states.Close()
	cmd := exec.Command(self, args...) //nolint:noctx // it outlives this process
	cmd.Env = append(os.Environ(), outFileVariable+"="+files.Out, logFileVariable+"="+files.Log)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = out, out, []*os.File{childEnd}
	if err := errors.Join(platform.StartDetached(cmd), childEnd.Close()); err != nil {
		return 0, false, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	if err = awaitStarted(states); errors.Is(err, io.EOF) {
		status := cmp.Or(<-exited, err)
		return 0, false, fmt.Errorf("the server failed to start (%w); %s ends with:\n%s", status, files.Out,
			readTail(out))
	}
	return cmd.Process.Pid, err == nil, nil
}

// awaitStarted returns nil when the child has started, and io.EOF if it exited first.
func awaitStarted(states *os.File) error {
	for timeout := startTimeout; ; timeout = peerWaitTimeout {
		if err := states.SetReadDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		var state [1]byte
		if _, err := states.Read(state[:]); err != nil || state[0] == stateStarted {
			return err
		}
	}
}

func readTail(f *os.File) []byte {
	size, _ := f.Seek(0, io.SeekEnd)
	text := make([]byte, min(size, maxFailureText))
	n, _ := f.ReadAt(text, size-int64(len(text)))
	return bytes.TrimSpace(text[:n])
}

// attachToParent does nothing unless Spawn started this process. In that case it directs the output to the
// log files, and opens the pipe on which reportState reports to Spawn.
func (p *process) attachToParent() {
	out, log := p.getenv(outFileVariable), p.getenv(logFileVariable)
	if out == "" {
		return
	}
	signal.Ignore(syscall.SIGHUP) // Apache's scripts start the server with nohup.
	p.statePipe = os.NewFile(parentPipeFD, "parent")
	p.out = &logFile{path: out, maxSize: maxLogSize, redirectStderr: true}
	if log != out {
		p.backgroundLog = &logFile{path: log, maxSize: maxLogSize}
		p.out = io.MultiWriter(p.out, p.backgroundLog)
	}
	p.errOut = p.out
}

// reportState sends the state of the start to Spawn, if it is still waiting.
func (p *process) reportState(state byte) {
	if p.statePipe != nil {
		_, _ = p.statePipe.Write([]byte{state})
	}
}
