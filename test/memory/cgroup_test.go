//go:build processes

package memory

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const containerBytes = 128 << 20

// newCgroup creates a control group with a limit of containerBytes and no swap, and returns its folder.
func newCgroup(t testing.TB) string {
	own, err := os.ReadFile("/proc/self/cgroup")
	suite.Must(t, err)
	var parent, limitFile, swapFile string
	if v1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own); v1 != nil {
		parent = filepath.Join("/sys/fs/cgroup/memory", string(v1[1]))
		limitFile, swapFile = "memory.limit_in_bytes", "memory.swappiness"
	} else { // In v2, a group that has processes cannot limit its children, so the new one is a sibling.
		_, path, _ := strings.Cut(string(own), "0::")
		parent = filepath.Join("/sys/fs/cgroup", filepath.Dir(strings.TrimSpace(path)))
		limitFile, swapFile = "memory.max", "memory.swap.max"
	}
	dir, err := os.MkdirTemp(parent, "kalda-memory-") //nolint:usetesting // It is a control group.
	suite.Must(t, err)
	t.Cleanup(func() {
		remove := func() error { return os.Remove(dir) }
		suite.Must(t, launch.Poll(context.Background(), time.Minute, 50*time.Millisecond, remove))
	})
	suite.Must(t, os.WriteFile(filepath.Join(dir, limitFile), fmt.Append(nil, containerBytes), 0))
	_ = os.WriteFile(filepath.Join(dir, swapFile), []byte("0"), 0) // A kernel without swap lacks the file.
	return dir
}

// confine returns a program that runs Kalda in a new control group. The server must find the limit itself.
func confine(e *suite.Env, p *launch.Process) string {
	script := fmt.Sprintf("#!/bin/sh\necho $$ >'%s/cgroup.procs' && exec '%s' \"$@\"\n", newCgroup(e.T), e.Kalda)
	program := filepath.Join(p.Dir, "confined")
	suite.Must(e.T, os.MkdirAll(p.Dir, 0o755), os.WriteFile(program, []byte(script), 0o755))
	e.T.Cleanup(func() { _ = p.Kill() }) // The group can be removed only when it is empty.
	return program
}

// checkSurvival fails if a server has died or has not found its limit, and logs its peak. The peak
// includes the program's code, which the kernel can evict.
func checkSurvival(t testing.TB, p *launch.Process) {
	t.Helper()
	peak, err := p.PeakResidentKiB()
	if err != nil || !strings.Contains(p.Log(), "memory is limited to 128 MiB by the container") {
		t.Fatalf("%s: %v, %v\n%s", p.Name, err, p.Crashed(), p.LogTail())
	}
	t.Logf("%s: peak RSS %d MiB of %d", p.Name, peak>>10, containerBytes>>20)
}
