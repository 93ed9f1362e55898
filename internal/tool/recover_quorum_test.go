//go:build long

package tool

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// Node 2 is the other voter of two, and never starts again. The test runs the commands that the doctor
// advises.
func TestDoctorsAdviceOnADeadQuorumLeadsToAStart(t *testing.T) {
	dir, ports := t.TempDir(), []int{porttest.Port(t), porttest.Port(t)}
	run := func(wantCode int, want string, args ...string) string {
		t.Helper()
		cmd := kaldaCommand(t, args...)
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != wantCode || !strings.Contains(string(out), want) {
			t.Fatalf("%v: exit code %d, want %d and %q:\n%s", args, cmd.ProcessState.ExitCode(), wantCode, want, out)
		}
		return string(out)
	}
	start := func(file string) (await func(text string), kill func()) {
		cmd := kaldaCommand(t, "server", file)
		out, err := cmd.StdoutPipe()
		check(t, errors.Join(err, cmd.Start()))
		lines := bufio.NewScanner(out)
		return func(text string) {
			for !strings.Contains(lines.Text(), text) {
				if !lines.Scan() {
					t.Fatalf("the log ended without %q", text)
				}
			}
			go func() { _, _ = io.Copy(io.Discard, out) }()
		}, func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	}
	var files []string
	voters := fmt.Sprintf("1@127.0.0.1:%d:%s,2@127.0.0.1:%d:%s", ports[0], storage.NewID(), ports[1], storage.NewID())
	for i, port := range ports {
		files = append(files, filepath.Join(dir, fmt.Sprint(i+1, ".properties")))
		check(t, os.WriteFile(files[i], fmt.Appendf(nil, `process.roles=broker,controller
node.id=%[1]d
listeners=PLAINTEXT://127.0.0.1:%[2]d,CONTROLLER://127.0.0.1:%[3]d
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:%[4]d,127.0.0.1:%[5]d
log.dirs=%[6]s/data%[1]d
kalda.http.listener=
`, i+1, porttest.Port(t), port, ports[0], ports[1], filepath.ToSlash(dir)), 0o600))
		run(0, "", "storage", "format", "-c", files[i], "-t", "AAECAwQFBgcICQoLDA0ODw", "-I", voters)
	}
	const started = "Kafka Server started"
	await, kill := start(files[0])
	awaitLost, killLost := start(files[1])
	await(started)
	awaitLost(started)
	kill()
	killLost()

	await, kill = start(files[0])
	await("did not win the pre-vote")
	advice := run(2, "the quorum has no leader", "doctor", files[0])
	run(1, "stop the node first", "recover-quorum", files[0])
	kill()
	run(1, "start the rebuilt controller first", "recover-quorum", "--join", files[1])
	commands := regexp.MustCompile("`kalda (recover-quorum.*?)`").FindAllStringSubmatch(advice, -1)
	for i, want := range []string{"What may be lost", "The quorum is rebuilt"} {
		run(0, want, strings.Fields(commands[i][1])...)
	}
	await, kill = start(files[0])
	defer kill()
	await(started)
	run(1, "controller 1 is running", "recover-quorum", files[1])
	run(0, "-stray", "recover-quorum", "--join", files[1])
}
