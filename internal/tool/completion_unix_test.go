//go:build unix

package tool

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// typeLinesScript starts the shell $1 on a terminal, and types each later argument as a line. It waits for
// the line that the fake kalda script prints, and writes it to standard output.
const typeLinesScript = `zmodload zsh/zpty || exit 1
zpty shell "$1"
shift
for keys; do
  zpty -w shell "$keys"
  zpty -r shell line '*RAN<*>*' || exit 1
  print -r -- "${${line##*RAN<}%%>*}"
done
zpty -d shell`

// Real shells load the script, and Tab is pressed on a terminal.
func TestCompletion_InShells(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	fakeKalda := "#!/bin/sh\n[ \"$1\" = completion ] && " + asTool + "=1 exec '" + self + "' \"$@\"\necho \"RAN<$*>\"\n"
	for name, text := range map[string]string{"kalda": fakeKalda, "my.properties": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	const bash, zsh = "bash --norc --noprofile -i", "zsh -f -i"
	for name, c := range map[string]struct{ shell, load string }{
		"bash":  {bash, `eval "$(kalda completion bash)"`},
		"zsh":   {zsh, `autoload compinit; compinit -u -D; eval "$(kalda completion zsh)"`},
		"fpath": {zsh, `kalda completion zsh >_kalda; fpath+=($PWD); autoload compinit; compinit -u -D`},
	} {
		t.Run(name, func(t *testing.T) {
			for _, program := range []string{"zsh", strings.Fields(c.shell)[0]} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, "zsh", "-fc", typeLinesScript, "typist", c.shell, c.load+"; kalda loaded",
				"kalda topi\t--bootstrap-s\tlocalhost:1 --cre\t", "./kalda stor\tfor\t--conf\tmy.p\t")
			cmd.Dir = dir
			cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "TERM=dumb"}
			out, err := cmd.CombinedOutput()
			const want = "loaded\ntopics --bootstrap-server localhost:1 --create\nstorage format --config my.properties\n"
			if err != nil || string(out) != want {
				t.Errorf("the shell ended with %v and printed:\n%s\nwant nil and:\n%s", err, out, want)
			}
		})
	}
}
