//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
	"unsafe"

	"github.com/kalda/kalda/test/launch"
)

// sumProc adds up fields of a file in each running node's folder of /proc.
func (c *cluster) sumProc(file, label string, indexes ...int) (sum int64, err error) {
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		for _, index := range indexes {
			value, err := launch.ProcNumber(fmt.Sprintf("/proc/%d/%s", n.Pid(), file), label, index)
			if err != nil {
				return 0, err
			}
			sum += value
		}
	}
	return sum, nil
}

// cpu is the user and system time of all nodes so far.
func (c *cluster) cpu() (sum time.Duration, err error) {
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		// This is what clock_getcpuclockid(3) returns. /proc has only ticks of 10 ms.
		clock := ^n.Pid()<<3 | 2
		var t syscall.Timespec
		_, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&t)), 0)
		if errno != 0 {
			return 0, fmt.Errorf("CPU time of process %d: %w", n.Pid(), errno)
		}
		sum += time.Duration(t.Nano())
	}
	return sum, nil
}

// idleTime is how long the machine's cores have had nothing to run, in all.
func idleTime() (time.Duration, error) {
	const idleField, ioWaitField, tick = 3, 4, 10 * time.Millisecond
	idle, errIdle := launch.ProcNumber("/proc/stat", "cpu ", idleField)
	waiting, errWaiting := launch.ProcNumber("/proc/stat", "cpu ", ioWaitField)
	return time.Duration(idle+waiting) * tick, errors.Join(errIdle, errWaiting)
}

// residentMiB is the resident memory of all nodes.
func (c *cluster) residentMiB() (float64, error) {
	kB, err := c.sumProc("status", "VmRSS:", 0)
	return float64(kB) / 1024, err
}

// checkApacheLimits reports whether this machine lets an Apache node hold that many replicas. Each takes an
// open file and two memory maps.
func checkApacheLimits(replicas int) error {
	const spare = 1000
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	if need := uint64(replicas + spare); files.Max < need {
		return fmt.Errorf("it needs %d open files, and ulimit -Hn is %d", need, files.Max)
	}
	maps, err := launch.ProcNumber("/proc/sys/vm/max_map_count", "", 0)
	if need := int64(2*replicas + spare); err == nil && maps < need {
		return fmt.Errorf("it needs %d memory maps, and vm.max_map_count is %d", need, maps)
	}
	return err
}

// pageCache fills free memory with the pages of a sparse file, as on a machine that has run for a while. On a
// virtual machine, the first touch of a free page can cost more than all that a server does with it.
type pageCache struct {
	dir  string
	file *os.File // unlinked: its pages go when this process ends
	size int64
}

func (p *pageCache) fill() error {
	freeKB, err := launch.ProcNumber("/proc/meminfo", "MemFree:", 0)
	if err != nil {
		return err
	}
	if p.file == nil {
		if p.file, err = os.CreateTemp(p.dir, "sparse"); err != nil {
			return err
		}
		if err := os.Remove(p.file.Name()); err != nil {
			return err
		}
	}
	p.size += freeKB << 10
	if err := p.file.Truncate(p.size); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, p.file)
	return err
}

// touchFreePages writes and deletes a file, whose pages the next writes reuse. It spares a load the cost of
// their first touch, if that load is too short to reuse its own pages.
func touchFreePages(dir string, bytes int64) error {
	f, err := os.CreateTemp(dir, "pages")
	if err != nil {
		return err
	}
	block := make([]byte, 1<<20)
	for written := int64(0); written < bytes && err == nil; written += int64(len(block)) {
		_, err = f.Write(block)
	}
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}
