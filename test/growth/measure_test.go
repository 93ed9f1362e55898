//go:build processes

package growth

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kalda/kalda/test/launch"
)

// measure is a counter of the measured process or of the tools. That of a stopped process is 0.
type measure struct {
	name    string
	read    func(*subject) float64
	isGauge bool // The cost is the value after the work, and not its increase.
}

const kB = 1000

var (
	cpu       = &measure{name: "CPU µs", read: whileRunning((*subject).cpuMicroseconds)}
	allocated = &measure{name: "kB allocated", read: whileRunning((*subject).allocatedKilobytes)}

	// These three cover files and sockets.
	bytesRead    = &measure{name: "kB read", read: procNumber("io", "rchar:", kB)}
	bytesWritten = &measure{name: "kB written", read: procNumber("io", "wchar:", kB)}
	readCalls    = &measure{name: "read calls", read: procNumber("io", "syscr:", 1)}

	peakMemory = &measure{name: "peak MiB", read: procNumber("status", "VmHWM:", 1024), isGauge: true}
	sockets    = &measure{name: "sockets", read: (*subject).countSockets, isGauge: true}

	toolCPU   = &measure{name: "tool's CPU ms", read: func(s *subject) float64 { return s.toolMilliseconds }}
	toolBytes = &measure{name: "tool's kB of I/O", read: func(s *subject) float64 { return s.toolKilobytes }}
)

func whileRunning(read func(*subject) float64) func(*subject) float64 {
	return func(s *subject) float64 {
		if !s.measured.Running() {
			return 0
		}
		return read(s)
	}
}

func procNumber(file, label string, unit float64) func(*subject) float64 {
	return whileRunning(func(s *subject) float64 {
		n, err := launch.ProcNumber(s.procPath(file), label, 0)
		s.must(err)
		return float64(n) / unit
	})
}

func (s *subject) procPath(name string) string {
	return fmt.Sprintf("/proc/%d/%s", s.measured.Pid(), name)
}

// threadFiles returns the text of one file in /proc for each thread of the measured process.
func (s *subject) threadFiles(name string) (texts []string) {
	threads, err := os.ReadDir(s.procPath("task"))
	s.must(err)
	for _, thread := range threads {
		text, err := os.ReadFile(filepath.Join(s.procPath("task"), thread.Name(), name))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // The thread has ended.
		}
		s.must(err)
		texts = append(texts, string(text))
	}
	return texts
}

// cpuMicroseconds reads the scheduler's statistics, because the ticks of launch.Process.CPU are too coarse.
func (s *subject) cpuMicroseconds() (total float64) {
	for _, text := range s.threadFiles("schedstat") {
		var nanoseconds float64
		_, err := fmt.Sscan(text, &nanoseconds)
		s.must(err)
		total += nanoseconds / 1000
	}
	return total
}

// allocatedKilobytes reads the heap profile, because a scrape of /metrics is itself work that grows.
func (s *subject) allocatedKilobytes() float64 {
	_, rest, _ := strings.Cut(s.get("/debug/pprof/heap?debug=1"), "# TotalAlloc = ")
	var bytes float64
	_, err := fmt.Sscan(rest, &bytes)
	s.must(err)
	return bytes / kB
}

func (s *subject) countSockets() (count float64) {
	files, err := filepath.Glob(s.procPath("fd/*"))
	s.must(err)
	for _, file := range files {
		if target, err := os.Readlink(file); err == nil && strings.HasPrefix(target, "socket:") {
			count++
		}
	}
	return count
}

// awaitQuiet waits until the measured process has finished the work that follows a reply. A CPU time that
// stands still would not show that, because the process may be waiting for a core or for the disk.
func (s *subject) awaitQuiet() {
	const quietSamples = 3
	quiet := 0
	s.must(s.measured.Await(func() error {
		if !s.measured.Running() {
			return nil
		}
		quiet++
		for _, text := range s.threadFiles("stat") {
			if strings.Contains(text, ") R ") || strings.Contains(text, ") D ") {
				quiet = 0
			}
		}
		if quiet < quietSamples {
			return errors.New(s.measured.Name + " is still working")
		}
		return nil
	}))
}
