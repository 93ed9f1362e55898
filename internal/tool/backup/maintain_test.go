package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/tool/cli"
)

func TestListAndVerifyGiveOneVerdict(t *testing.T) {
	for state, topic := range map[string]backupfile.Topic{
		"complete":            {Partitions: []backupfile.Partition{{}}},
		"damaged":             {Partitions: []backupfile.Partition{{End: 1}}},
		"1 partition stopped": {Partitions: []backupfile.Partition{{Stop: &backupfile.Stop{}}}},
		"not whole":           {Partitions: []backupfile.Partition{{}}, Faults: []backupfile.Fault{{}}},
	} {
		url := storeWithoutPacks(t, topic)
		var out strings.Builder
		env := &cli.Env{Out: &out, Err: &out, Getenv: func(string) string { return "" }}
		listed := Backup(env, []string{"list", "--from", url})
		if listed != 0 || !strings.HasSuffix(out.String(), state+"\n") {
			t.Errorf("%s: list exits with %d: %s", state, listed, &out)
		}
		verified := Backup(env, []string{"verify", "--from", url})
		if (verified == 0) != (state == "complete") {
			t.Errorf("%s: verify exits with %d: %s", state, verified, &out)
		}
	}
}

// storeWithoutPacks writes a backup whose only pack is gone.
func storeWithoutPacks(t *testing.T, topic backupfile.Topic) (url string) {
	dir, id := t.TempDir(), backupfile.NewID(time.Now(), "", 1)
	m := backupfile.Manifest{
		ID: id, NextLog: 1, Topics: []backupfile.Topic{topic},
		Increments: []backupfile.Increment{{Backup: id, Packs: 1}},
	}
	object, err := m.Encode()
	path := filepath.Join(dir, id.ManifestKey())
	err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, object, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return "file://" + dir
}
