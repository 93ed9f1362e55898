package obs

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/platform"
)

// Advice is what to do about an error that the operating system gave to a server that starts, or nothing.
func Advice(err error) string {
	switch {
	case errors.Is(err, platform.ErrAddrInUse):
		return "Another process has this port: `ss -ltnp` names it. End it, or choose another port."
	case errors.Is(err, platform.ErrAddrNotAvail):
		return "This machine has no such address: listen on one of its own, and advertise the public one."
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return "This user can't write there: choose another folder, or have its owner changed."
	}
	return ""
}

// Command is how a shell in this folder calls this program, for texts that say what to try next.
func Command() string {
	if _, err := exec.LookPath("kalda"); err == nil {
		return "kalda"
	}
	return commandOf(os.Args[0])
}

func commandOf(called string) string {
	switch {
	case strings.Contains(filepath.ToSlash(called), "/go-build"): // what go run builds is gone afterwards
		return "go run ./cmd/kalda"
	case filepath.Base(called) != "kalda" || strings.ContainsAny(called, " '\"$\\"):
		return "kalda"
	}
	return called
}
