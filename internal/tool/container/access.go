package container

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/tool/container/scratch"
)

// This file deals with folders that the container's user cannot write.

func (e *environment) getenv(name string) string { return e.vars[name] }

// placeFor returns where to write a generated file: at usual if possible, and else in the scratch folder.
// In the second case, scripts and KAFKA_OPTS that name the usual path do not find the file.
func (e *environment) placeFor(usual string) (string, error) {
	if scratch.IsWritable(filepath.Dir(usual)) {
		return usual, nil
	}
	dir, err := scratch.Dir(e.getenv)
	if err != nil {
		return "", fmt.Errorf("the folder of %s is read-only for this user, and %w", usual, err)
	}
	return filepath.Join(dir, filepath.Base(usual)), nil
}

// generate writes a file where placeFor says, and returns its path.
func (e *environment) generate(usual, text string) (string, error) {
	path, err := e.placeFor(usual)
	if err != nil {
		return "", err
	}
	return path, writePrivateFile(path, text)
}

// accessError returns the first error about permissions or a read-only file system that a message quotes, or
// nil. The storage tool and the check of the data directories report their causes only as text.
func accessError(message string) *fs.PathError {
	for _, cause := range []error{fs.ErrPermission, syscall.EROFS} {
		if m := regexp.MustCompile(`(\w+) (/[^:]*): ` + cause.Error()).FindStringSubmatch(message); m != nil {
			return &fs.PathError{Op: m[1], Path: m[2], Err: cause}
		}
	}
	return nil
}

// adviceOnAccess returns the remedy if a message is about permissions or a read-only file system, or else "".
func adviceOnAccess(message string) string {
	if strings.Contains(message, syscall.EROFS.Error()) {
		return "the data folder must be writable; mount a volume there"
	}
	if !strings.Contains(message, fs.ErrPermission.Error()) {
		return ""
	}
	users := fmt.Sprintf("this container runs as user %d and group %d", os.Getuid(), os.Getgid())
	if denied := accessError(message); denied != nil {
		users += describeOwner(denied.Path)
	}
	return users + "; run the container as the owner (docker run --user, or `user` in Compose), or give the files to its user (`chown -R`, or fsGroup in Kubernetes)"
}

// describeOwner names the owner of path, or of the nearest folder above it that this process can see.
func describeOwner(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil {
			uid, gid := scratch.Owner(info)
			return fmt.Sprintf(", and %s belongs to %d:%d", path, uid, gid)
		}
	}
	return ""
}
