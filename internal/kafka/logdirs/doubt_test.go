package logdirs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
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
