//go:build long

package ensemble

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/zklog"
)

// accident changes a file or directory as a careless operator might, and returns how to undo that. other is
// another path of the same sort, and spare an unused one outside the data directories.
type accident func(t *testing.T, r *rand.Rand, path, other, spare string) (undo func() error)

// replacePath moves path away and has put create something in its place.
func replacePath(t *testing.T, path, spare string, put func() error) (undo func() error) {
	back := movePath(t, path, spare)
	noErrors(t, put())
	return func() error { return errors.Join(os.RemoveAll(path), back()) }
}

// rewrite edits a file's bytes. A directory is emptied instead.
func rewrite(edit func(r *rand.Rand, b []byte, used int) []byte) accident {
	return func(t *testing.T, r *rand.Rand, path, _, spare string) func() error {
		return replacePath(t, path, spare, func() error {
			b, err := os.ReadFile(spare)
			if errors.Is(err, syscall.EISDIR) {
				return os.Mkdir(path, 0o755)
			}
			return errors.Join(err, os.WriteFile(path, edit(r, b, len(bytes.TrimRight(b, "\x00"))), 0o644))
		})
	}
}

var accidents = map[string]accident{
	"remove": func(t *testing.T, _ *rand.Rand, path, _, spare string) func() error { return movePath(t, path, spare) },
	"link": func(t *testing.T, _ *rand.Rand, path, _, spare string) func() error {
		return replacePath(t, path, spare, func() error { return os.Symlink(spare, path) })
	},
	"broken link": func(t *testing.T, _ *rand.Rand, path, _, spare string) func() error {
		return replacePath(t, path, spare, func() error { return os.Symlink(spare+"-unmounted", path) })
	},
	"swap": func(t *testing.T, _ *rand.Rand, path, other, spare string) func() error {
		first, second, third := movePath(t, path, spare), movePath(t, other, path), movePath(t, spare, other)
		return func() error { return errors.Join(third(), second(), first()) }
	},
	"move and rename": func(t *testing.T, _ *rand.Rand, path, other, _ string) func() error {
		return movePath(t, path, filepath.Join(filepath.Dir(other), filepath.Base(path)+"00f"))
	},
	"copy over": func(t *testing.T, _ *rand.Rand, path, other, spare string) func() error {
		return replacePath(t, path, spare, func() error {
			if b, err := os.ReadFile(other); err == nil {
				return os.WriteFile(path, b, 0o644)
			}
			return os.CopyFS(path, os.DirFS(other))
		})
	},
	"empty":   rewrite(func(*rand.Rand, []byte, int) []byte { return nil }),
	"shorten": rewrite(func(r *rand.Rand, b []byte, used int) []byte { return b[:r.IntN(used)] }),
	"zero a range": rewrite(func(r *rand.Rand, b []byte, used int) []byte {
		from := r.IntN(used)
		clear(b[from:min(len(b), from+1+r.IntN(700))])
		return b
	}),
}

// contents maps every path below root to its bytes. Lock files do not count.
func contents(t *testing.T, root string) map[string]string {
	all := map[string]string{}
	noErrors(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() != ".lock" {
			b, _ := os.ReadFile(path) // Directories have only their names.
			all[path] = string(b)
		}
		return err
	}))
	return all
}

// After an accident the server serves everything and keeps every log, or it names a path, changes nothing,
// and serves everything once the accident is undone. The doctor's inspection agrees with it.
func TestOperatorAccidents(t *testing.T) {
	original, digest := fullFolder(t)
	names := slices.Sorted(maps.Keys(accidents))
	for seed := range 13 * len(names) {
		name := names[seed%len(names)]
		t.Run(fmt.Sprint(seed, " ", name), func(t *testing.T) {
			r, root := rand.New(rand.NewPCG(uint64(seed), 0)), copyOf(t, original)
			patterns := []string{"/*", "/*/*", "/*/*/[a-z]*", "/*/*/snapshot.*", "/*/*/log.*", "/*/*/log.*"}
			paths, err := filepath.Glob(root + patterns[r.IntN(len(patterns))])
			noErrors(t, err)
			order := r.Perm(len(paths))
			t.Log(paths[order[0]], paths[order[1]])
			undo := accidents[name](t, r, paths[order[0]], paths[order[1]], root+"/spare")
			before := contents(t, root)
			_, diagnosis := zklog.Inspect(zklog.Options{DataDir: root + "/data", LogDir: root + "/log"})
			s, err := startIn(t, root)
			if (diagnosis == nil) != (err == nil) {
				t.Errorf("the inspection says %v, the start %v", diagnosis, err)
			}
			if err != nil {
				if unchanged := maps.Equal(before, contents(t, root)); !unchanged || !strings.Contains(err.Error(), root) || name == "link" {
					t.Errorf("refused with %q; folder unchanged: %v", err, unchanged)
				}
				noErrors(t, undo())
				before = contents(t, root)
				s, err = startIn(t, root)
				noErrors(t, err)
			}
			if noErrors(t, s.Stop()); s.View().Digest() != digest {
				t.Errorf("it serves a different tree, of %d nodes", s.View().NodeCount())
			}
			after := contents(t, root)
			for path, text := range before {
				if strings.Count(after[path], "/node-") < strings.Count(text, "/node-") {
					t.Errorf("%s has lost records", path)
				}
			}
		})
	}
}
