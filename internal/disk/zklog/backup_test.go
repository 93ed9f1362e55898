package zklog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

func TestBackupUnderAnotherName(t *testing.T) {
	last := jute.Zxid(0x600000009)
	snap := &Snapshot{
		Zxid: last, LastZxid: &last, Sessions: maps.All(map[jute.SessionID]int32{}), ACLs: maps.All(map[int64][]jute.ACL{}),
		Nodes: maps.All(map[string]jute.DataNode{"": {}}),
	}
	for _, method := range []string{"", "gz", "snappy"} {
		var backup bytes.Buffer
		if err := encodeCompressed(&backup, method, snap); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadSnapshot(bytes.NewReader(backup.Bytes()[:9]), discardRestorer{}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%q, cut short: %v", method, err)
		}
		for zxid, want := range map[jute.Zxid]string{
			last: "<nil>", last - 3: "<nil>", 0: "rename it to snapshot.600000009", 1: "rename it to snapshot.600000009",
		} {
			o := Options{FS: vfs.NewMem(), DataDir: "/d"}
			_ = o.FS.MkdirAll("/d/version-2", 0o755)
			_ = vfs.WriteFile(o.FS, "/d/version-2/"+snapName(zxid), backup.Bytes())
			if found, err := Inspect(o); err != nil || found.Empty {
				t.Errorf("%q at %v, standalone: %+v, %v", method, zxid, found, err)
			}
			o.InEnsemble = true
			if _, err := Inspect(o); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%q at %v: %v, want %s", method, zxid, err, want)
			}
		}
	}
}
