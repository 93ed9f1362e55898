package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// What operators do to a site. Each step records how to undo it.

func (s *site) move(from, to string) {
	s.must(os.Rename(s.path(from), s.path(to)))
	s.undo = append(s.undo, func() { s.must(os.Rename(s.path(to), s.path(from))) })
}

// remove takes something out of the log directories, and returns where it is kept.
func (s *site) remove(name string) (kept string) {
	kept = fmt.Sprint("removed.", len(s.undo))
	s.move(name, kept)
	return kept
}

func (s *site) removeAll(pattern string) {
	for _, name := range s.glob(pattern) {
		s.remove(name)
	}
}

func (s *site) created(name string, err error) {
	s.must(err)
	s.undo = append(s.undo, func() { s.must(os.RemoveAll(s.path(name))) })
}

func (s *site) copy(from, to string) {
	if b, err := os.ReadFile(s.path(from)); err == nil {
		s.created(to, os.WriteFile(s.path(to), b, 0o600))
	} else {
		s.created(to, os.CopyFS(s.path(to), os.DirFS(s.path(from))))
	}
}

// edit changes a file, or empties a directory.
func (s *site) edit(name string, change func([]byte) []byte) {
	if b, err := os.ReadFile(s.path(s.remove(name))); err == nil {
		s.created(name, os.WriteFile(s.path(name), change(b), 0o600))
	} else {
		s.created(name, os.Mkdir(s.path(name), 0o755))
	}
}

func (s *site) configure(dirs ...string) {
	old := s.logDirs
	s.logDirs, s.undo = dirs, append(s.undo, func() { s.logDirs = old })
}

func (s *site) glob(pattern string) []string {
	names, err := fs.Glob(os.DirFS(s.root), pattern)
	s.must(err)
	return names
}

// tree returns every name under the root, with the content of files.
func (s *site) tree() map[string]string {
	files := map[string]string{}
	s.must(filepath.WalkDir(s.root, func(path string, _ fs.DirEntry, err error) error {
		b, _ := os.ReadFile(path)
		files[path] = string(b)
		return err
	}))
	return files
}

// checkRefusal checks that a refused start changed nothing, and that undoing the accident restores everything.
func (s *site) checkRefusal(err error, before map[string]string) {
	s.t.Helper()
	if !strings.Contains(err.Error(), s.root) {
		s.t.Errorf("the refusal names no path: %v", err)
	}
	if !maps.Equal(before, s.tree()) {
		s.t.Errorf("a refused start changed files: %v", err)
	}
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
	s.mustServeAll()
}

const segment5 = "b/sync-1/00000000000000000005"

// The copy of a move can lack records that the source took after the metadata named the destination. No
// registered directory need be missing: a broker registers without one that has failed.
func TestFaults_UnfinishedMoveWithoutItsSourceIsRefused(t *testing.T) {
	s := newSite(t, "stopped")
	s.move("b/sync-1", "b/sync-1.0123456789abcdef0123456789abcdef-future")
	s.mustKeepOffline("sync-1", "unfinished move")
}

// mustKeepOffline runs the node twice. It must serve all but one replica, and leave that one's files alone.
func (s *site) mustKeepOffline(name, reason string) {
	s.t.Helper()
	files := func() map[string]string {
		tree := s.tree()
		maps.DeleteFunc(tree, func(path, _ string) bool { return !strings.Contains(path, "/"+name) })
		return tree
	}
	before := files()
	for range 2 {
		r, err := s.boot()
		s.must(err)
		wrong := s.shortfall(r)
		if len(wrong) != 1 || wrong[name] == nil || errors.Is(wrong[name], errSilentLoss) {
			s.t.Fatalf("not served: %v, want an error for %s", wrong, name)
		}
		if got := fmt.Sprint(r.n.report().KeptOffline); got != "["+name+"]" || !strings.Contains(r.log.String(), reason) {
			s.t.Fatalf("reported %s, want %s with %q\n%s", got, name, reason, r.log)
		}
		s.must(r.end())
	}
	if !maps.Equal(before, files()) {
		s.t.Errorf("the files of %s have changed", name)
	}
}

func TestFaults_ConflictsAreRefused(t *testing.T) {
	for want, accident := range map[string]func(*site){
		"outside the metadata directory": func(s *site) { s.configure("b", "a") },
		"metadata log is missing":        func(s *site) { s.remove("a/__cluster_metadata-0") },
		"its directory holds data":       func(s *site) { s.remove("b/meta.properties") },
		"not valid JSON": func(s *site) {
			s.edit("a/__cluster_metadata-0/quorum-state", func(b []byte) []byte { return b[:9] })
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t, "stopped")
			accident(s)
			s.acceptLosses() // which is no way around a conflict
			before := s.tree()
			s.checkRefusal(s.mustRefuse(want), before)
		})
	}
}

// Starting destroys nothing here, and the missing files can still be put back afterwards.
func TestFaults_WhatIsLeftIsServedAndKept(t *testing.T) {
	for want, c := range map[string]struct {
		accident func(*site)
		start    int64
		records  int
	}{
		"offsets 0 to 4 are missing": {func(s *site) { s.removeAll("b/sync-1/*00.*") }, 5, 15},
		"offsets 5 to 9 are missing": {func(s *site) { s.removeAll(segment5 + ".*") }, 0, 15},
		"sync-7: the metadata log":   {func(s *site) { s.copy("b/sync-1", "b/sync-7") }, 0, 20},
		"do not fit the log":         {func(s *site) { s.copy(segment5+".log", "b/sync-1/00000000000000000099.log") }, 0, 20},
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t, "stopped")
			c.accident(s)
			s.mustReport(want)
			before := len(s.glob("b/sync-*/*.log*"))
			r, err := s.boot()
			s.must(err)
			s.awaitLeader(r, "sync", 1)
			got := map[int64][]byte{}
			if err := r.readFrom("sync", 1, c.start, got); err != nil || len(got) != c.records {
				t.Errorf("served %d records, %v", len(got), err)
			}
			if after := len(s.glob("b/sync-*/*.log*")); after < before {
				t.Errorf("%d of %d segments are left", after, before)
			}
		})
	}
}

func (s *site) mustRefuse(want string) error {
	s.t.Helper()
	_, err := s.boot()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Fatalf("start: %v, want a refusal with %q", err, want)
	}
	return err
}

func (s *site) acceptLosses() {
	in, err := storage.Inspect(unsyncedFS{vfs.OS()}, &storage.Node{ID: 1, LogDirs: s.paths(), SoleVoter: true})
	s.must(err)
	s.must(in.AcceptLosses())
}

func TestFaults_SegmentNewerThanTheCheckpointIsMissed(t *testing.T) {
	s := newSite(t, "killed")
	s.copy(segment5+".timeindex", "b/sync-1/00000000000000000020.timeindex")
	s.mustReport("20.log: the newest segment is missing")
}

func TestFaults_RestoredDirectoryIsReported(t *testing.T) {
	s := newSite(t, "stopped")
	s.copy("b", "backup")
	s.must(s.mustServeAll().end())
	s.remove("b")
	s.move("backup", "b")
	s.mustReport("b: the directory is older than the metadata log")
}

func TestFaults_MissingFolderOfRecreatedTopicIsReported(t *testing.T) {
	s := newSite(t, "stopped")
	s.removeAll("?/.kafka_cleanshutdown")
	s.move("b/sync-1", "b/sync-1."+strings.Repeat("0", 32)+"-delete")
	s.mustReport("sync-1: the partition has no folder")
}

func (s *site) mustReport(want string) {
	s.t.Helper()
	in, err := storage.Inspect(vfs.OS(), &storage.Node{ID: 1, LogDirs: s.paths(), SoleVoter: true})
	s.must(err)
	matches := func(f startup.Finding) bool { return strings.Contains(f.Path+": "+f.Problem, want) }
	if !slices.ContainsFunc(in.Findings, matches) {
		s.t.Errorf("findings: %+v, want %q", in.Findings, want)
	}
}
