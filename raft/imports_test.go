package raft

import (
	"go/build"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestLinksNoBroker(t *testing.T) {
	servers := regexp.MustCompile(`kalda/internal/(kafka|zookeeper|node|web|registry|tool)(/|$)|prometheus`)
	seen := map[string]bool{}
	var visit func(dir string)
	visit = func(dir string) {
		seen[dir] = true
		pkg, err := build.ImportDir(filepath.Join("..", dir), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range pkg.Imports {
			if servers.MatchString(path) {
				t.Errorf("%s imports %s", dir, path)
			}
			if next, ours := strings.CutPrefix(path, "github.com/kalda/kalda/"); ours && !seen[next] {
				visit(next)
			}
		}
	}
	visit("raft")
	if !seen["internal/disk/seglog"] {
		t.Error("the search did not follow indirect imports")
	}
}
