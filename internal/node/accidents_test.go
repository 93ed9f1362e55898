package node

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/testing/long"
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

func (s *site) link(target, name string) { s.created(name, os.Symlink(s.path(target), s.path(name))) }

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

// randomAccident applies one accident and describes it.
func (s *site) randomAccident(rnd *rand.Rand) string {
	patterns := []string{"[ab]", "[ab]/*", "[ab]/*-[01]", "[ab]/*/*", "[ab]/*/*.log", "[ab]/*/*.log", "a/__cl*/*"}
	names := s.glob(patterns[rnd.IntN(len(patterns))])
	name := names[rnd.IntN(len(names))]
	elsewhere := name + ".bak"
	if isFolder, _ := filepath.Match("?/*-[01]", name); isFolder && rnd.IntN(4) > 0 {
		elsewhere = string('a'+'b'-name[0]) + name[1:]
	}
	accidents := map[string]func(){
		"reconfigure":   func() { s.configure([][]string{{"b", "a"}, {"a"}, {"b"}, {"c", "a", "b"}}[rnd.IntN(4)]...) },
		"remove":        func() { s.remove(name) },
		"move":          func() { s.move(name, elsewhere) },
		"copy":          func() { s.copy(name, elsewhere) },
		"move and link": func() { s.move(name, elsewhere); s.link(elsewhere, name) },
		"break a link":  func() { s.remove(name); s.link("unmounted/x", name) },
		"empty":         func() { s.edit(name, func([]byte) []byte { return nil }) },
		"shorten":       func() { s.edit(name, func(b []byte) []byte { return b[:rnd.IntN(len(b)+1)] }) },
		"zero a range of": func() {
			s.edit(name, func(b []byte) []byte {
				from := rnd.IntN(len(b) + 1)
				clear(b[from:min(from+1+rnd.IntN(200), len(b))])
				return b
			})
		},
	}
	kind := slices.Sorted(maps.Keys(accidents))[rnd.IntN(len(accidents))]
	accidents[kind]()
	return fmt.Sprint(kind, " ", name, " (", elsewhere, "), log.dirs ", s.logDirs)
}

// intactBatches returns the checksummed part of each valid batch at any position of any segment.
func intactBatches(tree map[string]string) map[string]string {
	found := map[string]string{}
	for name, content := range tree {
		if !strings.Contains(name, ".log") || strings.Contains(name, "removed.") {
			continue
		}
		for b := []byte(content); len(b) > 0; b = b[1:] {
			if v, _, err := batch.Next(b); err == nil && v.Magic() == 2 && v.CRC() == v.ComputeCRC() {
				found[string(v[17:])] = name
			}
		}
	}
	return found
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

// After any accident the node serves everything or says what is missing, and destroys no record.
func TestFaults_Accidents(t *testing.T) {
	long.Test(t)
	for seed := range uint64(60 * thorough()) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newSite(t, endings[seed%3])
			t.Log(endings[seed%3], s.randomAccident(rand.New(rand.NewPCG(seed, 17))))
			before := s.tree()
			r, err := s.boot()
			if err != nil {
				s.checkRefusal(err, before)
				return
			}
			for name, err := range s.shortfall(r) {
				said := regexp.MustCompile(`(WARN|ERROR).*` + name).MatchString(r.log.String())
				if errors.Is(err, errSilentLoss) && !said {
					t.Errorf("%s: %v\n%s", name, err, r.log)
				}
			}
			r.n.broker.LogDirs().Checkpoint() // carries out deletions
			_ = r.end()
			left := intactBatches(s.tree())
			for content, name := range intactBatches(before) {
				if left[content] == "" {
					t.Fatalf("a batch of %s was destroyed\n%s", name, r.log)
				}
			}
		})
	}
}

const segment5 = "b/sync-1/00000000000000000005"

func TestFaults_HarmlessChangesAreServed(t *testing.T) {
	for name, change := range map[string]func(*site){
		"linked partition": func(s *site) { s.link(s.remove("a/sync-0"), "a/sync-0") },
		"moved partition":  func(s *site) { s.move("b/trimmed-0", "a/trimmed-0") },
		"copied partition": func(s *site) { s.copy("a/txn-0", "b/txn-0") },
		"deleted indexes":  func(s *site) { s.removeAll("?/*/*index") },
		"retired directory": func(s *site) {
			for _, name := range s.glob("a/*-[01]") {
				s.move(name, "b"+name[1:])
			}
			s.configure("b")
		},
		"migrated from ZooKeeper": func(s *site) {
			s.edit("a/meta.properties", func(b []byte) []byte {
				return []byte(strings.NewReplacer("version=1", "version=0", "node.id", "broker.id").Replace(string(b)))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "stopped")
			change(s)
			s.must(s.mustServeAll().end())
			s.mustServeAll()
		})
	}
}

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

func TestFaults_OneReplicaIsOfflineUntilItIsRestored(t *testing.T) {
	for want, accident := range map[string]func(*site){
		"the same folder":      func(s *site) { s.link("b/trimmed-0", "a/trimmed-0"); s.acceptLosses() },
		"cannot be reached":    func(s *site) { s.remove("b/trimmed-0"); s.link("unmounted/x", "b/trimmed-0") },
		"belongs to the topic": func(s *site) { s.move("b/trimmed-0", "b/other-0") },
		"folder is missing":    func(s *site) { s.remove("b/trimmed-0") },
		"does not know": func(s *site) {
			s.edit("b/trimmed-0/partition.metadata", func([]byte) []byte {
				return []byte("version: 0\ntopic_id: AAECAwQFBgcICQoLDA0ODw")
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t, "stopped")
			accident(s)
			s.mustKeepOffline("trimmed-0", want)
			for _, undo := range slices.Backward(s.undo) {
				undo()
			}
			s.mustServeAll()
		})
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

func TestFaults_LossesAreRefusedUntilAccepted(t *testing.T) {
	long.Test(t)
	for want, accident := range map[string]func(*site){
		"contradicts its name":         func(s *site) { s.copy(segment5+".log", "b/sync-1/00000000000000000020.log") },
		"folder is missing":            func(s *site) { s.remove("b/sync-1") },
		"is missing or was emptied":    func(s *site) { s.edit("b", nil) },
		"offsets 15 to 19 are missing": func(s *site) { s.removeAll("b/sync-1/*15.*") },
		"offsets 0 to 19 are missing":  func(s *site) { s.removeAll("b/sync-1/*.log") },
		"Rename the folder": func(s *site) {
			s.move("b/sync-1", "b/sync-1."+strings.Repeat("0", 32)+"-stray")
		},
		"but had reached": func(s *site) {
			s.edit(s.glob("a/__cl*/*.log")[0], func(b []byte) []byte { return b[:bytes.Index(b, []byte("empty"))] })
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t, "stopped")
			accident(s)
			if want == "is missing or was emptied" || want == "but had reached" {
				_ = s.mustRefuse(want)
			} else {
				s.mustKeepOffline("sync-1", want)
			}
			s.acceptLosses()
			for range 3 {
				r, err := s.boot()
				s.must(err)
				s.awaitLeader(r, "sync", 1)
				_, err = r.put("sync", 1, batch.MetaWithoutProducer(0, -1, 0), []byte("more"))
				s.must(errors.Join(err, r.end()))
			}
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
