//go:build long

package tool

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/test/tools/transcript"
)

// Kalda's tools print against a Kalda node what Apache's tools printed against Apache's broker.
func TestTools_MatchApacheTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/apache/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no transcripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			steps, err := transcript.Load(file)
			if err != nil {
				t.Fatal(err)
			}
			var overrides []string
			if filepath.Base(file) == "acls.txt" {
				overrides = withAuthorizer
			}
			tools := transcript.Tools{
				Binary: os.Args[0], Env: []string{asTool + "=1"}, Dir: filepath.Join("..", ".."),
				Broker: startNode(t, "127.0.0.1:0", overrides...).Addr("PLAINTEXT").String(),
			}
			for i := range steps {
				if d := transcript.Difference(steps[i].Expected(), tools.Run(&steps[i])); d != "" {
					t.Errorf("$ %s\ndiffers from the transcript (-want +got):\n%s", steps[i].Line, d)
				}
			}
		})
	}
}

// Consumers end at Ctrl-C with a JVM's exit code, too.
func TestConsoleConsumers_Interrupted(t *testing.T) {
	addr := startDefaultNode(t)
	call := func(env *cli.Env, args ...string) int {
		env.Getenv = os.Getenv
		return Dispatch(env, append([]string{"kalda", args[0], "--bootstrap-server", addr}, args[1:]...))
	}
	for _, args := range [][]string{
		{"console-producer", "--topic", "t"},
		{
			"configs", "--alter", "--entity-type", "groups", "--entity-name", "g", "--add-config",
			"share.auto.offset.reset=earliest",
		},
	} {
		var out bytes.Buffer
		if code := call(&cli.Env{In: strings.NewReader("one\n"), Out: &out, Err: &out}, args...); code != 0 {
			t.Fatalf("%s exited with %d; want 0\n%s", args[0], code, &out)
		}
	}
	for _, args := range [][]string{
		{"console-consumer", "--topic", "t", "--from-beginning"},
		{"console-share-consumer", "--topic", "t", "--group", "g"},
	} {
		printed := &writeNotifier{written: make(chan struct{})}
		var errs bytes.Buffer
		code := make(chan int, 1)
		go func() { code <- call(&cli.Env{In: strings.NewReader(""), Out: printed, Err: &errs}, args...) }()
		<-printed.written
		pressCtrlC(t)
		if c := <-code; c != 130 || !strings.Contains(errs.String(), "Processed a total of 1 messages") {
			t.Errorf("%s: exit code %d: %s", args[0], c, &errs)
		}
	}
}
