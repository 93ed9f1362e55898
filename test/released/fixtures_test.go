//go:build long

package released

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// waitLimit bounds every wait. Only a failing test reaches it.
const waitLimit = time.Minute

func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	for _, r := range releases() {
		t.Run(string(r), func(t *testing.T) { test(t, r) })
	}
}

// forEachReleaseSince is forEachRelease for a feature that the releases before first lack.
func forEachReleaseSince(t *testing.T, first release, test func(*testing.T, release)) {
	for _, r := range releases() {
		if r.isSince(first) {
			t.Run(string(r), func(t *testing.T) { test(t, r) })
		}
	}
}

// isSince reports whether r is the release first or a later one. With -record it always is.
func (r release) isSince(first release) bool {
	return slices.Index(releases(), r) >= slices.Index(releases(), first)
}

// eventually repeats an attempt until it succeeds.
func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(waitLimit)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// reservePort returns a loopback port that no other program is given while the test runs.
func reservePort(t *testing.T) int {
	t.Helper()
	reserved, err := transport.ReservePort(t.Context())
	check(t, err)
	t.Cleanup(func() { reserved.Close() })
	return reserved.Port
}

// unpack copies a recorded archive into a new folder.
func (r release) unpack(t *testing.T, name string) string {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", string(r), name))
	check(t, err)
	defer archive.Close()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, archive))
	return dir
}

// recordFolder archives a folder, without the files that describe the recording machine: its boot id,
// its reserved disk space, and the configurations that package embed writes at each start.
func recordFolder(t *testing.T, name, dir string) {
	t.Helper()
	ofMachine := regexp.MustCompile(`^(\.kalda_boot|\.kalda_reserve.*|kafka-\d\.properties|zookeeper-\d\.cfg)$`)
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && ofMachine.MatchString(entry.Name()) {
			return os.Remove(path)
		}
		return err
	}))
	check(t, os.MkdirAll(recordingDir, 0o755))
	file, err := os.Create(filepath.Join(recordingDir, name))
	check(t, err)
	archive := zip.NewWriter(file)
	check(t, archive.AddFS(os.DirFS(dir)))
	check(t, archive.Close())
	check(t, file.Close())
}

// requireFiles fails unless each pattern matches a file in dir.
func requireFiles(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if found, _ := fs.Glob(os.DirFS(dir), pattern); len(found) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
	}
}

// awaitContents waits until describe returns all the recorded facts and, for each of the added texts, as
// many other facts that contain it as the map says. No further fact may appear.
func awaitContents(t *testing.T, recorded []string, added map[string]int, describe func() ([]string, error)) {
	t.Helper()
	eventually(t, func() error {
		facts, err := describe()
		if err != nil {
			return err
		}
		if missing := without(recorded, facts); len(missing) > 0 {
			return fmt.Errorf("the release wrote this, and it is missing:\n%s", strings.Join(missing, "\n"))
		}
		others := without(facts, recorded)
		for text, want := range added {
			before := len(others)
			others = slices.DeleteFunc(others, func(fact string) bool { return strings.Contains(fact, text) })
			if got := before - len(others); got != want {
				return fmt.Errorf("%q appears %d times, want %d", text, got, want)
			}
		}
		if len(others) > 0 {
			return fmt.Errorf("nobody wrote this:\n%s", strings.Join(others, "\n"))
		}
		return nil
	})
}
