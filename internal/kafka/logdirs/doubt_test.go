package logdirs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

func TestFolderWhoseTopicIDCannotBeReadIsInDoubt(t *testing.T) {
	f := newFixture(t)
	f.createTopic("t", 600)
	p := f.Partition("t", 0)
	f.createFolder(p)
	isNew := func(*partition.Partition) bool { return false }
	assign := func() replica.Doubt {
		f.AssignDoubts([]*partition.Partition{p}, replica.NoDoubt, isNew)
		return p.Doubt()
	}
	if got := assign(); got != replica.NoDoubt {
		t.Fatalf("doubt of an intact folder = %v", got)
	}
	path := filepath.Join(f.config.Paths[0], "t-0", "partition.metadata")
	if err := os.WriteFile(path, []byte("?"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := assign(); got != replica.DoubtLost {
		t.Errorf("doubt = %v, want %v", got, replica.DoubtLost)
	}
}

func TestDoubtIsSavedAgainAfterAFailedSaveHasRemovedIt(t *testing.T) {
	lost := replica.DoubtLost.Stored()
	a, b := ident.TopicPartition{Topic: "a"}, ident.TopicPartition{Topic: "b"}
	for name, between := range map[string]seglog.Doubts{"shorter list": {a: lost}, "no list": {}} {
		for _, writeFails := range []bool{false, true} {
			faults := vfstest.NewFaults(vfs.OS())
			f := newFixture(t, func(c *Config) { c.FS = faults })
			f.saveDoubts(seglog.Doubts{a: lost, b: lost})
			faults.Fail(vfstest.OpSyncDir, "", 1, vfstest.Fault{Err: syscall.EMFILE})
			f.saveDoubts(between)
			if writeFails {
				faults.Fail(vfstest.OpOpen, ".kalda_doubt.tmp", 1, vfstest.Fault{Err: syscall.EMFILE})
			}
			f.saveDoubts(seglog.Doubts{a: lost, b: lost})
			got, all, err := seglog.LoadDoubts(vfs.OS(), f.config.Paths[0])
			if err != nil || all != writeFails || !all && got[b] != lost {
				t.Errorf("%s, write fails: %t: doubts = %v, all = %t, error = %v", name, writeFails, got, all, err)
			}
		}
	}
}

func TestADirectoryThatMissedADoubtOpensNoLog(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.FS, c.Paths = vfs.NewMem(), []string{"/hung", "/sound"} })
	hung, sound := f.dirs[0], f.dirs[1]
	hung.unresponsive.Store(true)
	f.saveDoubts(seglog.Doubts{{Topic: "t"}: replica.DoubtLost.Stored()})
	if err := hung.checkDoubtsSaved(); !isTransient(err) {
		t.Errorf("checkDoubtsSaved() = %v in the hung directory, want a transient error", err)
	}
	if err := sound.checkDoubtsSaved(); err != nil {
		t.Errorf("checkDoubtsSaved() = %v in the sound directory, want nil", err)
	}
	hung.unresponsive.Store(false)
	f.forgetSettledDoubts()
	if err := hung.checkDoubtsSaved(); err != nil {
		t.Errorf("checkDoubtsSaved() = %v after the directory has returned, want nil", err)
	}
}
