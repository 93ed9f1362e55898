package tool

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/tool/cli"
)

// runKalda runs one command line in this process and returns what it wrote and its exit code.
func runKalda(t *testing.T, stdin string, argv ...string) (out, errs string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	env := &cli.Env{
		In: strings.NewReader(stdin), Out: &o, Err: &e, Getenv: func(string) string { return "" }, NoWait: true,
		Servers: cli.Servers{RunKafka: func(file string, overrides []string) int {
			o.WriteString("server " + file + " " + strings.Join(overrides, ",") + "\n")
			return 7
		}},
	}
	code = Dispatch(env, argv)
	return o.String(), e.String(), code
}

func TestDispatch(t *testing.T) {
	for _, c := range []struct {
		argv []string
		out  string
		code int
	}{
		{[]string{"kalda"}, "server  \n", 7},
		{
			[]string{"kalda", "server", "a.properties", "--override", "x=1", "--override=y=2"},
			"server a.properties x=1,y=2\n", 7,
		},
		{[]string{"kalda", "--override", "x=1"}, "server  x=1\n", 7},
		{[]string{"/opt/bin/kafka-server-start.sh", "a.properties"}, "server a.properties \n", 7},
		{[]string{"kalda", "kafka-run-class", "kafka.Kafka", "a.properties"}, "server a.properties \n", 7},
		{[]string{"kafka-topics.sh", "--version"}, cli.KafkaVersion + "\n", 0},
		{[]string{"kalda", "topics", "--version"}, cli.KafkaVersion + "\n", 0},
		{[]string{"kalda", "kafka-topics", "--version"}, cli.KafkaVersion + "\n", 0},
		{[]string{"kalda", "version", "--short"}, cli.Version + "\n", 0},
	} {
		out, errs, code := runKalda(t, "", c.argv...)
		if out != c.out || code != c.code {
			t.Errorf("%q: %q, %d, want %q, %d; stderr %q", c.argv, out, code, c.out, c.code, errs)
		}
	}
	for word, want := range map[string]string{
		"topicz": "kafka-topics?", "producer": "kafka-console-producer?", "consumer.sh": "kafka-console-consumer?",
		"start": "kafka-server-start?", "tool_test.go": "kalda server tool_test.go",
	} {
		if _, errs, code := runKalda(t, "", "kalda", word); code != 1 || !strings.Contains(errs, want) {
			t.Errorf("no suggestion for %s: %d %s", word, code, errs)
		}
	}
}

// Every tool answers --help without doing anything.
func TestHelp(t *testing.T) {
	_, want, _ := runKalda(t, "", "kalda", "topics", "--help")
	if out, _, _ := runKalda(t, "", "kalda", "help", "topics"); out != want || out == "" {
		t.Errorf("kalda help topics: %q, want %q", out, want)
	}
	for _, tool := range Tools() {
		if tool.Name != "kafka-run-class" && tool.Name != "version" {
			out, errs, code := runKalda(t, "", "kalda", tool.Name, "--help")
			if len(out)+len(errs) < 40 || code > 1 || strings.HasPrefix(out, "server ") {
				t.Errorf("%s --help: %d %q %q", tool.Name, code, out, errs)
			}
		}
	}
}

// The first lines and exit codes are those of Apache Kafka 4.4.0's tools.
func TestRefusals(t *testing.T) {
	const b = " --bootstrap-server localhost:1"
	for _, c := range []struct{ line, want string }{
		{"kafka-topics --list", "--bootstrap-server must be specified"},
		{
			"kafka-topics --list --create" + b,
			"Command must include exactly one action: --list, --describe, --create, --alter or --delete",
		},
		{
			"kafka-consumer-groups --group g --delete --reset-offsets --to-earliest --all-topics --dry-run" + b,
			"Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets, --validate-regex",
		},
		{
			"kafka-share-groups --group g --delete --reset-offsets --to-earliest --all-topics --dry-run" + b,
			"Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.",
		},
		{"kafka-topics --create" + b, `Missing required argument "[topic]"`},
		{"kafka-topics --list --if-exists" + b, `Option "[if-exists]" can't be used with option "[list]"`},
		{"kafka-topics --alter --topic a" + b, `Missing required argument "[partitions]"`},
		{"kafka-topics --list --bootstrap-server nohost", "Failed to create new KafkaAdminClient"},
		{"kafka-console-producer" + b, `Missing required argument "[topic]"`},
		{"kafka-console-consumer" + b, "Exactly one of the following arguments is required: [topic], [include]"},
		{"kafka-console-consumer --topic a", `Missing required argument "[bootstrap-server]"`},
		{"kafka-console-consumer --topic a --offset 2" + b, "The partition is required when offset is specified."},
		{"kafka-console-consumer --topic a --formatter bogus" + b, "bogus"},
		{"kafka-share-groups --list", `Missing required argument "[bootstrap-server]"`},
		{"kafka-share-groups --delete" + b, "Option [delete] takes the options [group] or [all-groups]."},
		{"kafka-consumer-groups --list", `Missing required argument "[bootstrap-server]"`},
		{"kafka-console-share-consumer --topic a", `Missing required argument "[bootstrap-server]"`},
		{
			"kafka-console-share-consumer --topic a --release --reject" + b,
			"At most one of --reject and --release may be specified.",
		},
		{
			"kafka-console-share-consumer --topic a --group a --command-property group.id=b" + b,
			"The group ids provided in different places (directly using '--group', via '--consumer-property', or via '--consumer-config') do not match. Detected group ids: 'a', 'b'",
		},
		{
			"kafka-consumer-groups --delete --group a --topic b" + b,
			"The consumer does not support topic-specific offset deletion from a consumer group.",
		},
		{"kafka-configs --describe" + b, "At least one entity type must be specified"},
		{
			"kafka-configs --describe --topic a --broker 1" + b,
			"Only 'users' and 'clients' entity types may be specified together",
		},
		{
			"kafka-configs --alter --broker x --delete-config a" + b,
			"The entity name for brokers must be a valid integer broker id, but it is: x",
		},
		{
			"kafka-get-offsets --time bogus" + b,
			"Error occurred: Malformed time argument bogus. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified long format timestamp",
		},
		{"kafka-storage version-mapping -r bogus", "Unknown metadata.version 'bogus'."},
	} {
		_, errs, code := runKalda(t, "", append([]string{"kalda"}, strings.Fields(c.line)...)...)
		if first, _, _ := strings.Cut(errs, "\n"); code != 1 || !strings.HasPrefix(first, c.want) {
			t.Errorf("%s: %d %q, want 1 %q", c.line, code, first, c.want)
		}
	}
}

func TestStorage(t *testing.T) {
	out, _, code := runKalda(t, "", "kalda", "storage", "version-mapping", "-r", "4.2-IV0")
	want := "metadata.version=28 (4.2-IV0)\nkraft.version=1\ntransaction.version=2\ngroup.version=1\n" +
		"eligible.leader.replicas.version=1\nshare.version=1\nstreams.version=0\n"
	if diff := cmp.Diff(want, out); diff != "" || code != 0 {
		t.Error(code, diff)
	}
	if out, _, code := runKalda(t, "", "kalda", "storage", "random-uuid"); code != 0 || len(out) != 23 {
		t.Error(code, out)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	text := "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n" +
		"listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\nlog.dirs=" + dir + "/logs\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	format := []string{"kalda", "storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file}
	if out, errs, code := runKalda(t, "", format...); code != 0 || !strings.Contains(out,
		"with metadata.version 4.4-IV2.") {
		t.Error(code, out, errs)
	}
	if _, errs, code := runKalda(t, "", format...); code != 1 || !strings.Contains(errs, "is already formatted") {
		t.Error(code, errs)
	}
	if out, _, code := runKalda(t, "", append(format, "-g")...); code != 0 || out != "All of the log directories are already formatted.\n" {
		t.Error(code, out)
	}
	out, _, code = runKalda(t, "", "kalda", "storage", "info", "--config", file)
	if code != 0 || !strings.HasPrefix(out, "Found log directory:\n  "+dir+"/logs\n\nFound metadata: {cluster.id=MkU3OEVBNTcwNTJENDM2Qg") {
		t.Error(code, out)
	}
}

func TestMissingConfigFile(t *testing.T) {
	if _, errs, code := runKalda(t, "", "kalda", "console-producer", "--bootstrap-server", "localhost:1", "--topic", "x",
		"--command-config", "none"); code != 1 || !strings.Contains(errs, "NoSuchFileException: none") {
		t.Errorf("a missing file: %d, %q", code, errs)
	}
}
