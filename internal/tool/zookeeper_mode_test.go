//go:build long

package tool

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/test/tools/transcript"
)

var jars28 = flag.String("record-2.8", "", "the folder of Apache Kafka 2.8.2's jars; records its tools' answers")

const dir28 = "testdata/apache-2.8"

func TestZooKeeperToolsAnswerAsKafka28(t *testing.T) {
	t.Parallel()
	steps, err := transcript.Load(dir28 + "/transcript.txt")
	if err != nil {
		t.Fatal(err)
	}
	if *jars28 != "" {
		recordKafka28(t, steps)
	}
	connect, zk := idleCluster(t)
	tools := transcript.Tools{Binary: os.Args[0], Env: []string{asTool + "=1"}, Dir: dir28, Broker: connect}
	for i := range steps {
		if d := transcript.Difference(steps[i].Expected(), tools.Run(&steps[i])); d != "" {
			t.Errorf("$ %s\ndiffers from the transcript (-want +got):\n%s", steps[i].Line, d)
		}
	}
	tree, err := zk.ReadTree(t.Context(), znode.SecureRoots()...)
	if err != nil {
		t.Fatal(err)
	}
	broker, _ := znode.DecodeConfig(tree["/config/brokers/7"].Data)
	password, err := znode.PasswordEncoder{Secret: "secret"}.Decode(broker["listener.name.a.ssl.key.password"])
	if password != "hidden" || len(broker) != 1 {
		t.Errorf("broker 7 has %v, which decodes to %q: %v", broker, password, err)
	}
	for _, notifications := range []string{znode.ConfigChangesPath, znode.LiteralACLChangesPath, znode.PrefixedACLChangesPath} {
		if len(tree.Children(notifications)) == 0 {
			t.Errorf("%s is empty", notifications)
		}
	}
}

func TestZooKeeperToolsRefuse(t *testing.T) {
	t.Parallel()
	connect, zk := idleCluster(t)
	tools := transcript.Tools{Binary: os.Args[0], Env: []string{asTool + "=1"}, Broker: connect}
	refuses := func(line, want string) {
		t.Helper()
		r := tools.Run(&transcript.Step{Words: strings.Fields(line)})
		if text := fmt.Sprint(r.Out, r.Err); r.Code != "1" || !strings.Contains(text, want) || strings.Contains(text, "hidden") {
			t.Errorf("%s: exit code %s, %s; want %q", line, r.Code, text, want)
		}
	}
	refuses("topics --zookeeper {B} --create --topic a/b --replica-assignment 1", "illegal")
	refuses("topics --zookeeper {B} --create --topic a --replica-assignment -1", "cannot have the replicas")
	refuses("topics --zookeeper {B} --create --topic a --partitions 2000000000 --replication-factor 1", "at most")
	refuses("configs --zookeeper {B} --alter --topic nowhere --add-config flush.ms=1", "does not exist")
	refuses("configs --zookeeper {B} --alter --user u --add-config producer_byte_rate=1.5", "producer_byte_rate")
	refuses("configs --zookeeper {B} --alter --broker 1 --add-config log.retention.ms=5", "is running")
	refuses("configs --zookeeper {B} --alter --broker 7 --add-config listener.name.a.ssl.key.password=hidden", "secret")
	refuses("acls --authorizer-properties zookeeper.connect={B} --add --group g --deny-principal User:u --deny-host ::/0", "host")
	refuses("zookeeper-security-migration --zookeeper.connect {B} --zookeeper.acl secure", "identity")
	if err := zk.CreateWithParents(t.Context(), "/brokers/ids/9", []byte("junk")); err != nil {
		t.Fatal(err)
	}
	refuses("topics --zookeeper {B} --describe", "/brokers/ids/9: malformed")
	for _, action := range []string{"--list", "--delete"} {
		if r := tools.Run(&transcript.Step{Words: strings.Fields("topics --zookeeper {B} --topic orders " + action)}); r.Code != "0" {
			t.Errorf("%s beside a malformed broker: %+v", action, r)
		}
	}
	if err := zk.CreateWithParents(t.Context(), znode.ControllerPath, znode.Controller{KRaftEpoch: 2}.Encode()); err != nil {
		t.Fatal(err)
	}
	refuses("topics --zookeeper {B} --list", "moved to KRaft")
}

// recordKafka28 replaces the transcript's answers by those of Apache's tools, and logs the znodes they wrote.
func recordKafka28(t *testing.T, steps []transcript.Step) {
	connect, zk := idleCluster(t)
	classes := map[string]string{
		"kafka-topics": "Topic", "kafka-configs": "Config", "kafka-reassign-partitions": "ReassignPartitions",
		"kafka-acls": "Acl", "kafka-preferred-replica-election": "PreferredReplicaLeaderElection",
	}
	var commands, saved bytes.Buffer
	for i, s := range steps {
		args := strings.ReplaceAll(strings.Join(s.Words[1:], "\x1f"), "{B}", connect)
		fmt.Fprintf(&commands, "kafka.admin.%sCommand\x1f%s\n", classes[s.Words[0]], args)
		steps[i].Result = transcript.Result{}
	}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	source, err := os.ReadFile("../../test/tools/Oracle.java")
	must(err)
	oracle, logging := filepath.Join(t.TempDir(), "Oracle.java"), filepath.Join(t.TempDir(), "log4j.properties")
	must(os.WriteFile(oracle, bytes.ReplaceAll(source, []byte("internals.Exit"), []byte("Exit")), 0o600))
	must(os.WriteFile(logging, []byte("log4j.rootLogger=OFF\n"), 0o600))
	java := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-Dlog4j.configuration=file:"+logging,
		"-cp", filepath.Join(*jars28, "*"), oracle)
	java.Dir, java.Stdin, java.Stderr = dir28, &commands, os.Stderr
	out, err := java.Output()
	must(err)
	rest := steps
	for line := range strings.SplitSeq(strings.TrimSpace(string(out)), "\n") {
		if rest[0].Answer(line) {
			rest[0].Mask(connect)
			rest = rest[1:]
		}
	}
	must(transcript.Save(&saved, "What Apache Kafka 2.8.2's tools answer. Made by go test -record-2.8.", steps))
	must(os.WriteFile(dir28+"/transcript.txt", saved.Bytes(), 0o600))
	tree, err := zk.ReadTree(t.Context(), znode.SecureRoots()...)
	must(err)
	for _, path := range tree.Paths() {
		t.Logf("%s %s", path, tree[path].Data)
	}
}
