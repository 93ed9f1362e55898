// Command plant puts many canaries into one build, so that tools/canaries.sh compiles the servers only once.
//
//	plant WORK NAME...
//
// It runs at the root of the repository. WORK/patched/NAME holds the files that a canary changes. Each
// changed function gets a first statement that runs the canary's version if $KALDA_CANARY names it. The
// result is WORK/all.json, for go's -overlay. A canary that changes more than functions' bodies gets
// WORK/NAME.json instead.
package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: plant WORK NAME...")
		os.Exit(2)
	}
	if err := plant(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "plant:", err)
		os.Exit(1)
	}
}

func plant(work string, names []string) error {
	all := map[string][]insertion{} // by file
	for _, name := range names {
		files, err := patchedFiles(filepath.Join(work, "patched", name))
		if err != nil {
			return err
		}
		combined, err := addCanary(all, name, files)
		if err == nil && !combined {
			err = writeOverlay(filepath.Join(work, name+".json"), files)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	texts := map[string]string{}
	for path, insertions := range all {
		original, err := readSource(path)
		if err != nil {
			return err
		}
		texts[path] = original.with(insertions)
		texts[filepath.Join(filepath.Dir(path), "planted_canary.go")] = fmt.Sprintf(selector, original.Name.Name)
	}
	overlay := map[string]string{}
	for path, text := range texts {
		overlay[path] = filepath.Join(work, fmt.Sprint(len(overlay), ".go"))
		if err := os.WriteFile(overlay[path], []byte(text), 0o600); err != nil {
			return err
		}
	}
	return writeOverlay(filepath.Join(work, "all.json"), overlay)
}

// selector is added to each package that has a canary.
const selector = `package %s

import "os"

var plantedCanary = os.Getenv("KALDA_CANARY")
`

// patchedFiles returns the files under a folder, by the paths of their originals.
func patchedFiles(folder string) (map[string]string, error) {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = filepath.Join(folder, path)
		}
		return err
	})
	return files, err
}

// addCanary adds a canary's insertions to all, unless it needs a build of its own.
func addCanary(all map[string][]insertion, name string, files map[string]string) (combined bool, err error) {
	own := map[string][]insertion{}
	for path, patchedPath := range files {
		original, err := readSource(path)
		if err != nil {
			return false, err
		}
		patched, err := readSource(patchedPath)
		if err != nil {
			return false, err
		}
		own[path], combined = original.insertionsFor(name, patched)
		if !combined {
			return false, nil
		}
	}
	for path, insertions := range own {
		all[path] = append(all[path], insertions...)
	}
	return true, nil
}

func writeOverlay(path string, files map[string]string) error {
	encoded, err := json.Marshal(map[string]any{"Replace": files})
	if err != nil {
		return err
	}
	return os.WriteFile(path, encoded, 0o600)
}
