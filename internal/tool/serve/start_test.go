package serve

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/node"
	"github.com/kalda/kalda/internal/tool/startscript"
)

func testProcess(out, errs io.Writer) *process {
	return &process{out: out, errOut: errs, getenv: func(string) string { return "" }}
}

func TestKafka_AdviceNamesTheVoter(t *testing.T) {
	cfg, _, err := loadKafka("", []string{"listeners=PLAINTEXT://:0,CONTROLLER://:9193"})
	check(t, err)
	if got := kafkaAdvice(cfg, node.ErrNoVoters); !strings.Contains(got, "voters=1@localhost:9193 into the configuration") {
		t.Error(got)
	}
}

func TestKafka_AdviceAsksForTheMountsBeforeAFormat(t *testing.T) {
	cfg, _, err := loadKafka("", nil)
	check(t, err)
	if got := kafkaAdvice(cfg, storage.ErrNotFormatted); !strings.HasPrefix(got, "If this node has run before") {
		t.Errorf("kafkaAdvice() = %q; want the mounts first", got)
	}
}

func TestKafka_ErrorNamesTheFileLineAndKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	text := "process.roles=broker,controller\nnode.id=one\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	var out, errs bytes.Buffer
	if code := testProcess(&out, &errs).runKafka(file, nil); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, w := range []string{file, "2", "node.id", "one"} {
		if !strings.Contains(errs.String(), w) {
			t.Errorf("%q doesn't say %q", errs.String(), w)
		}
	}
}

// A failed start prints advice after the error.
func TestKafka_FailedStartGivesAdvice(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	text := "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n" +
		"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093\nlog.dirs=" + filepath.Join(dir, "logs")
	for quorum, want := range map[string]string{
		"controller.quorum.bootstrap.servers=127.0.0.1:9093":         "storage format --standalone -t ",
		"controller.quorum.voters=1@127.0.0.1:9093":                  "storage format -t \"$(",
		"controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9193": "the cluster id that all nodes share",
	} {
		if err := os.WriteFile(file, []byte(text+"\n"+quorum+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		var out, errs bytes.Buffer
		code := testProcess(&out, &errs).runKafka(file, nil)
		if code != 1 || !strings.Contains(errs.String(), want) || !strings.Contains(errs.String(), file) {
			t.Errorf("%d, %q doesn't say %q and the file", code, &errs, want)
		}
	}
	var out, errs bytes.Buffer
	none := filepath.Join(file, "data") // below a file
	if code := testProcess(&out, &errs).runKafka("", []string{"log.dirs=" + none}); code != 1 ||
		!strings.Contains(errs.String(), "doctor` to find the cause") {
		t.Errorf("runKafka() = %d and printed %q; want 1, and the advice to run doctor", code, &errs)
	}
}

// ZooKeeper's data must be outside Kafka's, because Apache's broker refuses a log directory with other
// folders.
func TestDev_DataDirectoriesAreSeparate(t *testing.T) {
	kafka, _, err1 := loadKafka("", nil)
	zoo, _, err2 := LoadZooKeeper(startscript.KaldaZooKeeper, nil, func(string) string { return "" })
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(zoo.DataDir, kafka.LogDirs[0]+string(filepath.Separator)) {
		t.Errorf("%s is in %s", zoo.DataDir, kafka.LogDirs[0])
	}
}

// The exit codes are Apache ZooKeeper's: 2 for an invalid configuration, 3 for an unusable data directory.
func TestExitCodes(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	many := filepath.Join(dir, "ensemble.cfg")
	text := "dataDir=" + dir + "\nclientPort=0\ninitLimit=10\nsyncLimit=5\n" +
		"server.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"
	if err := os.WriteFile(many, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		want int
		says string
		args []string
	}{
		{exitInvalidConfig, "no.cfg", []string{filepath.Join(dir, "no.cfg")}},
		{exitInvalidConfig, "myid file is missing", []string{many}},
		{exitNoDataDir, "data", []string{"0", filepath.Join(file, "data")}},
	} {
		var errs strings.Builder
		code := testProcess(io.Discard, &errs).runZooKeeper(c.args)
		if code != c.want || !strings.Contains(errs.String(), c.says) {
			t.Errorf("%v: %d, expected %d with %q:\n%s", c.args, code, c.want, c.says, &errs)
		}
	}
}
