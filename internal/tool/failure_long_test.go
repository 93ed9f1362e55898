//go:build long

package tool

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// unreadableFiles are a missing file and a folder, which root cannot read either. kafka-dump-log goes by the
// name.
var unreadableFiles = []string{"files/00000000000000000001.log", "files/00000000000000000000.log"}

// failureSite is the working folder of the attempts, and the values of their words in braces.
type failureSite struct {
	dir   string
	words *strings.Replacer
}

// startFailureSite starts a broker with the topic orders, the empty group billing and the active group busy,
// and a ZooKeeper with the protected znodes /locked, /kafka/cluster and /read-only.
//
// {broker} serves a super user, and {cluster} stands for the options that name it. {sasl} serves guest, who
// has no rights, and monitor, who may describe orders. Nothing listens at {dead}, and {registry} refuses everybody.
func startFailureSite(t *testing.T) *failureSite {
	const login = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	dir, data := t.TempDir(), t.TempDir()
	n := startNode(t, "127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", slices.Concat(withAuthorizer, []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain." + login + "user_guest=pw user_monitor=pw;",
		"auto.create.topics.enable=false", "delegation.token.secret.key=secret", "log.dirs=" + data,
	})...)
	broker, dead := n.Addr("PLAINTEXT").String(), porttest.Addr(t)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	t.Cleanup(registry.Close)
	site := &failureSite{dir: dir, words: strings.NewReplacer(
		"{registry}", registry.URL,
		"{cluster}", "--bootstrap-server "+broker, "{broker}", broker, "{sasl}", n.Addr("SASL_PLAINTEXT").String(),
		"{zookeeper}", embed.ZooKeeper(t).Addr(), "{dead}", dead, "{deadPort}", dead[strings.LastIndex(dead, ":")+1:],
		"{site}", filepath.ToSlash(dir), "{login}", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+login,
		"{zookeeperWithLogin}", embed.ZooKeeper(t, embed.User("guest", "pw")).Addr(),
		"{metadata}", filepath.Join(data, "__cluster_metadata-0", "00000000000000000000.log"),
	)}
	for name, text := range failureSiteFiles() {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(site.words.Replace(text)), 0o600))
	}
	check(t, os.MkdirAll(filepath.Join(dir, unreadableFiles[1]), 0o700))
	for _, line := range []string{
		"topics --create --topic orders {cluster}",
		"produce orders a {cluster}",
		"acls --add --allow-principal User:monitor --operation Describe --topic orders {cluster}",
		"consumer-groups --reset-offsets --group billing --topic orders --to-earliest --execute {cluster}",
		"backup --to file://{site}/backups {cluster}",
		"zkCli -server {zookeeper} create /locked a digest:owner:AAAA:cdrwa",
		"zkCli -server {zookeeper} create /kafka",
		"zkCli -server {zookeeper} create /kafka/cluster a digest:owner:AAAA:cdrwa",
		"zkCli -server {zookeeper} create /read-only",
		"zkCli -server {zookeeper} create /read-only/a",
		"zkCli -server {zookeeper} setAcl /read-only world:anyone:r",
	} {
		expectOutput(t, site.words.Replace(line), "", "exit 0$")
	}
	member, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("orders"))
	check(t, err)
	t.Cleanup(member.Close)
	check(t, member.PollFetches(t.Context()).Err())
	return site
}

func failureSiteFiles() map[string]string {
	partition := func(topic, field string) string {
		return fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,%s}]}`, topic, field)
	}
	const zooKeeperMode = "broker.id=1\nlog.dirs={site}/data\nlisteners=PLAINTEXT://{dead}\n"
	return map[string]string{
		"guest.properties":        "{login}username=guest password=pw;",
		"monitor.properties":      "{login}username=monitor password=pw;",
		"brief.properties":        "default.api.timeout.ms=1000\nrequest.timeout.ms=1000\nmax.block.ms=1000",
		"node.properties":         "listeners=PLAINTEXT://{dead}",
		"no-zookeeper.properties": zooKeeperMode + "zookeeper.connect={dead}\nzookeeper.connection.timeout.ms=1000",
		"locked.properties":       zooKeeperMode + "zookeeper.connect={zookeeper}/kafka",
		"zoo.cfg":                 "dataDir={site}/zookeeper\nclientPortAddress=127.0.0.1\nclientPort={deadPort}",
		"jaas.conf": "Client { org.apache.zookeeper.server.auth.DigestLoginModule required " +
			`username="guest" password="pw"; };`,
		"topics.yaml":      "topics: {orders: }",
		"orders.json":      partition("orders", `"offset":0`),
		"ordres.json":      partition("ordres", `"offset":0`),
		"beyond.json":      partition("orders", `"offset":99`),
		"orders-plan.json": partition("orders", `"replicas":[1]`),
		"ordres-plan.json": partition("ordres", `"replicas":[1]`),
		"other-group.csv":  "other,orders,0,0",
	}
}

// run runs a command in a process of its own, and returns its exit code and all that it has printed.
func (s *failureSite) run(t *testing.T, tool, args string, variables ...string) (int, string) {
	// A tool waits briefly for a server that is down, and long enough for one that is only slow.
	waits := strings.NewReplacer("{wait}", "60000", "{seconds}", "60")
	if strings.Contains(args, "{dead}") {
		waits = strings.NewReplacer("{wait}", "1000", "{seconds}", "1")
	}
	self, err := os.Executable()
	check(t, err)
	argv := append([]string{self, tool}, strings.Fields(s.words.Replace(waits.Replace(args)))...)
	if strings.HasSuffix(tool, "-server-stop") { // It must not see the servers of this machine.
		unshare := []string{"unshare", "--user", "--map-root-user", "--pid", "--fork", "--mount-proc"}
		if err := exec.CommandContext(t.Context(), unshare[0], append(unshare[1:], "true")...).Run(); err != nil {
			t.Skip("this machine has no PID namespaces:", err)
		}
		argv = append(unshare, argv...)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdin = s.dir, strings.NewReader("a\n")
	cmd.Env = append(variables, asTool+"=1", "HOME="+t.TempDir(), "LOG_DIR="+t.TempDir(), "ZOO_LOG_DIR="+t.TempDir(),
		"KALDA_NODE_ID=1")
	if tool == "zookeeper-security-migration" { // It refuses to start without an identity.
		cmd.Env = append(cmd.Env, "KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf")
	}
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(output)
}

func (s *failureSite) expectWithEachFile(t *testing.T, tool string, a attempt) {
	if !strings.Contains(a.args, "{unreadable}") {
		s.expect(t, tool, a)
		return
	}
	for _, file := range unreadableFiles {
		with := strings.NewReplacer("{unreadable}", file).Replace
		s.expect(t, tool, attempt{args: with(a.args), exitCode: a.exitCode, lastLine: with(a.lastLine)})
	}
}

func (s *failureSite) expect(t *testing.T, tool string, a attempt) {
	code, output := s.run(t, tool, a.args)
	if a.exitCode == 0 {
		if code != 0 {
			t.Errorf("%s %s: exit code %d, want 0:\n%s", tool, a.args, code, output)
		}
		a.exitCode = 1
		code, output = s.run(t, tool, a.args, "KALDA_STRICT=1")
	}
	output = strings.TrimSpace(output)
	last, want := output[strings.LastIndex(output, "\n")+1:], s.words.Replace(a.lastLine)
	if code != a.exitCode || !regexp.MustCompile(want).MatchString(last) {
		t.Errorf("%s %s: exit code %d, want %d and a last line that matches %s:\n%s",
			tool, a.args, code, a.exitCode, want, output)
	}
}

// The attempts mostly wait, so more of them run at once than t.Parallel would allow.
func TestCommands_FailAndNameTheCause(t *testing.T) {
	t.Parallel()
	site := startFailureSite(t)
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, 12)
	for _, row := range failureTable() {
		attempts := row.situations()
		for i, a := range row.more {
			attempts[fmt.Sprint("more ", i+1)] = a
		}
		for situation, a := range attempts {
			if a.whyNot != "" {
				continue
			}
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				t.Run(row.tool+"/"+situation, func(t *testing.T) { site.expectWithEachFile(t, row.tool, a) })
			})
		}
	}
}
