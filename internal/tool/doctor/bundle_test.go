package doctor

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

// Every password and every record of these tests contains it.
const secret = "hunter2"

// unpack returns the files of a report's bundle, and checks that none holds the secret.
func unpack(t *testing.T, r *Report) map[string]string {
	t.Helper()
	var bundle bytes.Buffer
	panicOn(r.WriteBundle(&bundle))
	plain, err := gzip.NewReader(&bundle)
	panicOn(err)
	archive, files := tar.NewReader(plain), map[string]string{}
	for header, err := archive.Next(); !errors.Is(err, io.EOF); header, err = archive.Next() {
		panicOn(err)
		text, _ := io.ReadAll(archive)
		files[strings.TrimPrefix(header.Name, bundleFolder+"/")] = string(text)
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, secret) {
				t.Errorf("%s has %s", header.Name, line)
			}
		}
	}
	return files
}

func TestBundleOfAStoppedNode(t *testing.T) {
	p := newHealthyNode(t)
	p.conf["ssl.key.password"], p.conf["some.plugin.token"], p.options.Bundle = secret, secret, true
	p.host.Getenv = func(name string) string {
		return map[string]string{"KAFKA_OPTS": "-Djavax.net.ssl.keyStorePassword=" + secret}[name]
	}
	r := p.examine()
	if files := unpack(t, r); !strings.Contains(files["local/settings.txt"], "node.id=") {
		t.Error(files)
	}
	env, bundle := &cli.Env{Err: io.Discard}, filepath.Join(t.TempDir(), "b.tar.gz")
	for i, file := range []string{bundle, bundle, p.options.File} {
		if code, want := saveBundle(env, r, file), []int{0, 0, 2}[i]; code != want {
			t.Errorf("writing %s: exit code %d, want %d", file, code, want)
		}
	}
}
