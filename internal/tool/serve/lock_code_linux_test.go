package serve

import (
	"errors"
	"os"
	"regexp"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLockCode_LocksTheUsedPagesOfTheCode(t *testing.T) {
	defer unix.Munlockall()
	err := lockCode()
	if errors.Is(err, unix.ENOMEM) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
		t.Skip("this process may not lock that much memory:", err)
	}
	smaps, readErr := os.ReadFile("/proc/self/smaps")
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`VmFlags:.* ex .* lo `).Match(smaps) {
		t.Errorf("no executable mapping is locked:\n%s", smaps)
	}
}
