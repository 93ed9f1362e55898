package groups

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestResetStreams_TakesAnAddressFromAProfileButNotFromAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	env := &cli.Env{Err: io.Discard}
	env.Getenv = func(name string) string { return map[string]string{cli.ProfileVariable: file}[name] }
	env.LoadClientFile = func(string) (map[string]string, error) {
		return map[string]string{"bootstrap.servers": "127.0.0.1:1"}, nil
	}
	for option, want := range map[string]bool{"--config-file": false, "--command-config": false, "--from-file": true} {
		o, err := env.Parse(streamsResetSpec(), []string{option, file})
		if err != nil || o.Has("bootstrap-server") != want {
			t.Errorf("with %s: want an address: %v; error: %v", option, want, err)
		}
	}
}
