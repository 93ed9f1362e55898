package serve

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

// adviceFor is what to do about an error that the operating system gave to a server that starts, or nothing.
func adviceFor(err error) string {
	var file *fs.PathError
	switch {
	case errors.Is(err, platform.ErrAddrInUse):
		return "Another process has this port: `ss -ltnp` names it. End it, or choose another port."
	case errors.Is(err, platform.ErrAddrNotAvail):
		return "This machine has no such address: listen on one of its own, and advertise the public one."
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &file) && exists(file.Path):
		// The path may hold data, so another folder is no remedy. A run as root leaves such files.
		return "This user has no access to " + file.Path + ". Start the server as its owner, or change the owner of this and the server's other files (`chown -R`)."
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return "This user can't write there: choose another folder, or have its owner changed."
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// ownCommand is how a shell in this folder calls this program, for texts that say what to try next.
func ownCommand() string {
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
