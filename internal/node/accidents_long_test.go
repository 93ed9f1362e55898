//go:build long

package node

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

func (s *site) link(target, name string) { s.created(name, os.Symlink(s.path(target), s.path(name))) }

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

// After any accident the node serves everything or says what is missing, and destroys no record.
func TestFaults_Accidents(t *testing.T) {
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
					t.Errorf("%s: %v; want a warning or an error in the log that names the partition:\n%s",
						name, err, r.log)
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

func TestFaults_LossesAreRefusedUntilAccepted(t *testing.T) {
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
