package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/acltest"
)

func TestWriteConfigFile_CopiesTheACL(t *testing.T) {
	dir := t.TempDir()
	from, to := filepath.Join(dir, "server.properties"), filepath.Join(dir, "kraft.properties")
	if err := os.WriteFile(from, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	acltest.Grant(t, from)
	m := &migration{fs: vfs.OS()}
	old, converted := &node{config: &config.Server{Path: from}}, &configFile{config: &config.Server{Path: to}}
	if err := m.writeConfigFile(old, converted); err != nil {
		t.Fatal(err)
	}
	acltest.ExpectGranted(t, to)
}
