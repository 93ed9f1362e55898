package manifest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/desired"
)

const (
	stdinPath    = "-"
	maxFileBytes = 32 << 20
	maxEntries   = 200_000 // files and folders that one run looks at
)

var extensions = []string{".yaml", ".yml", ".json"}

// finder lists the files below some paths.
type finder struct {
	*desired.Findings
	files   []string
	seen    map[string]bool // by the absolute path without links, so that nothing is read twice
	entries int
}

// findFiles returns the paths that name files, and the YAML and JSON files in those that name folders. It
// follows links, and skips hidden entries. So it reads a mounted ConfigMap through the links at its top, and
// not again in the folder ..data that they point to.
func findFiles(paths []string, found *desired.Findings) []string {
	f := finder{Findings: found, seen: map[string]bool{}}
	for _, path := range paths {
		if path == stdinPath {
			f.files = append(f.files, path)
			continue
		}
		before := f.entries
		f.visit(path, true)
		if f.entries > maxEntries {
			f.Failf(desired.Place{File: path}, "there are more than %d files and folders", maxEntries)
			return nil
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() && f.entries == before+1 && len(paths) > 1 {
			f.Warnf(desired.Place{File: path}, "this folder has no effect, because it is empty or was read already")
		}
	}
	return f.files
}

// visit adds a file, or the files of a folder. A file that isNamed on the command line may have any name, and
// may be a pipe.
func (f *finder) visit(path string, isNamed bool) {
	f.entries++
	place, name := desired.Place{File: path}, strings.ToLower(filepath.Base(path))
	isSchema := strings.HasSuffix(name, ".schema.json")
	isWanted := isNamed || slices.Contains(extensions, filepath.Ext(name)) && !isSchema
	info, err := os.Stat(path)
	switch {
	case err != nil:
		if isWanted || !errors.Is(err, fs.ErrNotExist) {
			f.Failf(place, "%v", withoutPath(err))
		}
	case info.IsDir():
		if f.isNew(path) {
			f.visitFolder(path)
		}
	case !isWanted:
		if slices.ContainsFunc(extensions, func(ext string) bool { return strings.Contains(name, ext+".") }) {
			f.Warnf(place, "this file has no effect, because its name does not end in .yaml, .yml or .json")
		}
	case !isNamed && !info.Mode().IsRegular():
		f.Failf(place, "this is not a regular file")
	case f.isNew(path):
		f.files = append(f.files, path)
	}
}

func (f *finder) visitFolder(path string) {
	entries, err := os.ReadDir(path)
	if err != nil {
		f.Failf(desired.Place{File: path}, "%v", withoutPath(err))
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), ".") && f.entries <= maxEntries {
			f.visit(filepath.Join(path, entry.Name()), false)
		}
	}
}

// isNew reports whether this is the first visit to a file or folder, under any of its names.
func (f *finder) isNew(path string) bool {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if target, err := filepath.EvalSymlinks(path); err == nil { // It fails for a pipe such as /dev/fd/63.
		path = target
	}
	isNew := !f.seen[path]
	f.seen[path] = true
	return isNew
}

func readFile(path string, stdin io.Reader) ([]byte, error) {
	in := stdin
	if path != stdinPath {
		file, err := os.Open(path)
		if err != nil {
			return nil, withoutPath(err)
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("the file is larger than the limit of %d MiB", maxFileBytes>>20)
	}
	return data, withoutPath(err)
}

// withoutPath returns the cause of a file's error, for a remark that names the file itself.
func withoutPath(err error) error {
	if pathErr, hasPath := errors.AsType[*fs.PathError](err); hasPath {
		return pathErr.Err
	}
	return err
}
