package tool

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// expectJSON checks that a command with --json prints one JSON value, whose compact form matches want.
func expectJSON(t *testing.T, line, want string) {
	t.Helper()
	out, errs, code := runKalda(t, "", strings.Fields("kalda "+line+" --json")...)
	var compact bytes.Buffer
	err := json.Compact(&compact, []byte(out))
	if code != 0 || err != nil || !regexp.MustCompile(want).Match(compact.Bytes()) {
		t.Errorf("%s: exit code %d, %v, no match for %s in\n%s\n%s", line, code, err, want, &compact, errs)
	}
}

func TestJSON_ListingsAndDescriptions(t *testing.T) {
	b := " -b " + startNode(t, "127.0.0.1:0", withAuthorizer...).Addr("PLAINTEXT").String()
	backups := "file://" + filepath.ToSlash(t.TempDir())
	expectJSON(t, "topics --list"+b, `^\[\]$`)
	expectJSON(t, "lag"+b, `^\[\]$`)
	expectJSON(t, "balance"+b, `^\[\]$`)
	for _, line := range []string{
		"topics --create --topic a --config retention.ms=7d",
		"configs --alter --topic a --add-config retention.bytes=10GiB",
		"configs --alter --user u --add-config producer_byte_rate=1MiB,SCRAM-SHA-256=[password=p]",
		"client-metrics --alter --name m --interval 1m",
		"acls --add --allow-principal User:u --operation Read --topic other",
		"produce a 1 2 3 --command-property linger.ms=1ms",
		"consumer-groups --reset-offsets --group g --topic a --by-duration 7d --execute --strict",
		"backup --to " + backups,
	} {
		expectOutput(t, line+b, "", "exit 0$")
	}
	for line, want := range map[string]string{
		"topics --list --exclude-internal":           `^\[{"internal":false,"name":"a"}\]$`,
		"topics --describe --topic a":                `"retention.ms":"604800000".*"adding":\[\].*"isr":\[1\]`,
		"topics --describe --unavailable-partitions": `^\[\]$`,
		"configs --describe --topic a":               `"retention.bytes":"10737418240".*"entity":{"topics":"a"}`,
		"configs --describe --broker-defaults":       `"entity":{"brokers":null}`,
		"configs --describe --user u":                `"producer_byte_rate":"1048576".*"iterations=4096"`,
		"client-metrics --list":                      `"name":"m"`,
		"client-metrics --describe":                  `"interval.ms":"60000"`,
		"acls --list":                                `"name":"other","operation":"READ".*"principal":"User:u"`,
		"acls --list --principal User:v":             `^\[\]$`,
		"groups --list":                              `"group":"g"`,
		"consumer-groups --list":                     `"group":"g".*"state":"Empty"`,
		"consumer-groups --describe --group g":       `"id":1.*"end_offset":3,"lag":3,.*"member":null,"offset":0`,
		"streams-groups --list":                      `^\[\]$`,
		"lag":                                        `"group":"g","lag":3,"state":"Empty","time_lag_ms":\d+,"topic":"a"`,
		"get-offsets --topic a":                      `"offset":3`,
		"log-dirs --describe":                        `"partition":"a-0"`,
		"reassign-partitions --list":                 `^\[\]$`,
		"cluster cluster-id":                         `"cluster_id":".{22}"`,
		"cluster list-endpoints":                     `"id":1,"port":\d+,"rack":null`,
		"broker-api-versions":                        `"name":"Produce"`,
		"features describe":                          `"name":"metadata.version"`,
		"metadata-quorum describe --status":          `"leader_id":1.*"CONTROLLER://`,
		"metadata-quorum describe --replication":     `"node_id":1,"status":"Leader"`,
		"transactions list":                          `^\[\]$`,

		"transactions describe-producers --topic a --partition 0": `"current_transaction_start_offset":null`,
	} {
		expectJSON(t, line+b, want)
	}
	expectJSON(t, "backup list --from "+backups, `"topics":1`)
	expectJSON(t, "backup list --backup latest --from "+backups, `"offsets":3`)
	for line, want := range map[string]string{
		"topics --describe --topic missing --json":               "does not exist",
		"consumer-groups --describe --group missing --json":      "not found",
		"lag missing --json":                                     "not found",
		"topics --delete --topic a --json":                       "--json needs --list or --describe",
		"configs --alter --topic a --add-config retention.ms=6m": "Write 6min,",
	} {
		out, errs, code := runKalda(t, "", strings.Fields("kalda "+line+b)...)
		if out != "" || code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s exited with %d and printed %q, %q; want 1, no output and an error with %q",
				line, code, out, errs, want)
		}
	}
}

func TestJSON_WithoutACluster(t *testing.T) {
	t.Chdir(t.TempDir())
	const settings = "process.roles=broker\nnode.id=7\nlog.dirs=data\n" +
		"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@127.0.0.1:9093\n"
	if err := os.WriteFile("node", []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, "storage info -c node --json", "", `"metadata": null.*does not exist.*exit 1`)
	expectOutput(t, "storage format -c node -t AAECAwQFBgcICQoLDA0ODw", "", "exit 0")
	expectJSON(t, "storage info -c node", `"cluster_id":"AAEC.*"node_id":7.*"problems":\[\]`)
	for _, tool := range []string{"storage", "features"} {
		expectJSON(t, tool+" version-mapping --release-version 3.9", `^\[{"level":21,"level_name":"3.9-IV0"`)
		expectJSON(t, tool+" feature-dependencies --feature eligible.leader.replicas.version=1",
			`"requires":\[{"level":23,`)
	}
}

func TestStorageInfo_InZooKeeperMode(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"node":            "broker.id=1\nzookeeper.connect=127.0.0.1:2181\nlog.dirs=.\n",
		"meta.properties": "version=0\nbroker.id=1\ncluster.id=AAECAwQFBgcICQoLDA0ODw\n",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expectOutput(t, "storage info -c node", "", "broker.id=1.*exit 0")
}

// Apache's brokers do not report the times of offsets, so the records are read.
func TestLag_AgeFromRecords(t *testing.T) {
	env := &cli.Env{Err: t.Output(), Getenv: os.Getenv}
	address := startDefaultNode(t)
	expectOutput(t, "produce a first -b "+address, "", "exit 0")
	client, err := kclient.ConnectByTopicNames(env, address, kclient.Props{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produced := client.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Timestamp: time.Now().Add(-time.Hour)})
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	if err != nil || produced.FirstErr() != nil {
		t.Fatal(err, produced.FirstErr())
	}
	cluster, err := kafkaquery.ForClient(md, func(id int32) kmsg.Requestor { return client.Broker(int(id)) })
	if err != nil {
		t.Fatal(err)
	}
	group := &kafkaquery.Group{Offsets: []kafkaquery.Offset{
		{Topic: "a", Next: 1, End: 2, Lag: 1, Age: kafkaquery.Unknown},
	}}
	err = cluster.ReadAges(t.Context(), []*kafkaquery.Group{group})
	if age := group.Offsets[0].Age; err != nil || age.Round(time.Hour) != time.Hour {
		t.Errorf("got %v, %v", age, err)
	}
}

func TestJSON_FromZooKeeper(t *testing.T) {
	connect, _ := idleCluster(t)
	zk := " --zookeeper " + connect
	expectOutput(t, "topics --alter --topic orders --config retention.ms=1h"+zk, "", "exit 0")
	expectJSON(t, "topics --list"+zk, `"name":"orders"`)
	expectJSON(t, "topics --describe --topic orders --under-replicated-partitions"+zk, `\[{[^{]*"isr":\[3\]`)
	expectJSON(t, "configs --describe --topic orders"+zk, `"retention.ms":"3600000"`)
	expectJSON(t, "acls --list --authorizer-properties zookeeper.connect="+connect, `^\[\]$`)
}

func TestJSON_Znodes(t *testing.T) {
	connect, _ := idleCluster(t)
	shell := "zkCli -server " + connect + " "
	for _, line := range []string{"create /a text", "create /a/null", "create /b", "set -b /b /wA="} {
		expectOutput(t, shell+line, "", "exit 0")
	}
	for line, want := range map[string]string{
		"ls /a":       `[{"path":"/a/null"}]`,
		"ls /b":       `[]`,
		"ls -R /a":    `[{"path":"/a"},{"path":"/a/null"}]`,
		"get /a":      `"data":"text"`,
		"get /a/null": `"data":null`,
		"get /b":      `"data_base64":"/wA="`,
		"stat /a":     `"num_children":1`,
		"getAcl /a":   `"permissions":"cdrwa"`,
	} {
		out, errs, code := runKalda(t, "", strings.Fields("kalda "+shell+"--json "+line)...)
		compact := strings.Join(strings.Fields(out), "")
		if code != 0 || !json.Valid([]byte(out)) || !strings.Contains(compact, want) {
			t.Errorf("%s: exit code %d, no %s in\n%s%s", line, code, want, out, errs)
		}
	}
	expectOutput(t, shell+"--json stat /missing", "", "does not exist.*exit 1")
	expectOutput(t, shell+"--json delete /b", "", "--json needs.*exit 1")
}

func TestSavedProfilesAndCompletion(t *testing.T) {
	address, home := startDefaultNode(t), t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv(cli.ProfileVariable, "")
	t.Chdir(home)
	servers := "bootstrap.servers=" + address + "\n"
	for name, content := range map[string]string{
		"good": "\ufeffbootstrap.servers = " + address + " \r\nssl.key.password=hidden\r\n",
		"bad":  servers + "security.protocol=WRONG", "relative": servers + "ssl.truststore.location=ca.pem", "prod": "",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const complete = "completion --words "
	for _, c := range []struct{ variable, line, want string }{
		{"", "topics --create --topic orders --command-config good", "Created"},
		{"", "profile save prod good", "Saved"},
		{"", "profile save prod bad", "--force.*exit 1"},
		{"", "profile save ../x good", "not a name"},
		{"", "profile save x prod", "no bootstrap.servers"},
		{"", "profile save x relative", "absolute path"},
		{"", "topics --list", "must be specified"},
		{"prod", "topics --list", "orders"},
		{"prod", "preferred-replica-election", "exit 0"},
		{"prod", "e2e-latency --topic orders --num-records 1 --producer-acks 1 --record-size 1KiB", "exit 0"},
		{"prod", "consumer-groups --reset-offsets --group web --group w;x --topic orders --to-latest --execute", "w;x"},
		{"prod", complete + "consume o", "^orders\nexit"},
		{"prod", complete + "produce orders o", "^exit"},
		{"prod", complete + "topics --describe --topic = o", "^orders\nexit"},
		{"prod", complete + "configs --entity-type groups --entity-name w", "^web\nexit"},
		{"", complete + "profile use p", "^prod\nexit"},
		{"typo", "topics --list", "neither a saved profile nor a file"},
		{"", "profile save broken bad", "Saved"},
		{"", "profile use broken", "Using"},
		{"", "profile list", `broken +yes.*prod +- `},
		{"", "topics --list", "WRONG.*exit 1"},
		{"prod", "topics --list", "orders"},
		{"", "topics --list -b " + address, "orders"},
		{"", complete + "lag -b " + strings.Replace(address, ":", " : ", 1) + " w", "^web\nexit"},
		{"", "profile delete broken", "exit 0"},
		{"", "profile show", "no profile is in use"},
	} {
		t.Setenv(cli.ProfileVariable, c.variable)
		expectOutput(t, c.line, "", c.want)
	}
	if shown := expectOutput(t, "profile show prod --json", "", ".*exit 0"); strings.Contains(shown[0], "hidden") {
		t.Errorf("a secret is shown: %s", shown)
	}
	info, err := os.Stat("kalda/profiles/prod.properties")
	if err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the saved file: %v, %v", info, err)
	}
}

func TestReplicationFactorAndLag(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *clustertest.Cluster) {
		expect := func(line string, wantCode int, want string) {
			t.Helper()
			run := startClusterTool(c, line)
			if code := <-run.code; code != wantCode || !regexp.MustCompile(want).MatchString(run.out.String()) {
				t.Fatalf("%s: exit code %d, no match for %s in\n%s", line, code, want, &run.out)
			}
		}
		c.CreateTopic("a", 3, 1, "min.insync.replicas=2")
		old := &kgo.Record{Topic: "a", Timestamp: time.Now().Add(-2 * time.Hour)}
		if err := c.Producer().ProduceSync(t.Context(), old).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.Produce("a", 1, "x", "y")
		const alter = "topics --alter --topic a --throttle 10MiB --replication-factor "
		for _, factor := range []int{3, 3, 2} {
			expect(alter+strconv.Itoa(factor), 0, "Topic a has replication factor "+strconv.Itoa(factor))
			for index := range int32(3) {
				c.AwaitPartition("a", index, func(p clustertest.Partition) bool {
					return len(p.Replicas) == factor && len(p.ISR) == factor
				})
			}
		}
		expect("decommission 3 --dry-run --json", 0, `(?s)"blocked": false,.*"to": \[\s+[24],\s+[24]\s+\]`)
		expect("decommission 3 --json", 1, "--json needs --dry-run")
		expect("balance --execute --json", 1, "cannot be used with --execute")
		expect(alter+"4", 1, "too few brokers")
		expect(alter+"1", 1, "min.insync.replicas of 2")
		expect("consumer-groups --reset-offsets --group g --topic a --to-earliest --execute --strict", 0, "")
		expect("lag g", 0, `g +a +3 +2h\dm\d+s +Empty`)
	})
}
