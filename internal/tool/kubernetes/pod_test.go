package kubernetes

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/cli"
)

// startKafka returns the settings with which the server would start, or nil and the reason.
func startKafka(t *testing.T, id, volume, clusterID string) (settings map[string]string, errs string) {
	var out strings.Builder
	variables := map[string]string{"KALDA_NODE_ID": id, "KALDA_MACHINE_IP": "::1"}
	env := &cli.Env{Out: io.Discard, Err: &out, Getenv: func(name string) string { return variables[name] }}
	env.Servers.RunKafka = func(file string, _ []string) int {
		data, _ := os.ReadFile(file)
		settings, _ = textfile.Properties(data)
		return 0
	}
	Run(env, []string{
		"kafka", "--run-dir=" + t.TempDir(), "--cluster-id=" + clusterID, "--first-node-port=30000",
		"log.dirs=" + volume, "process.roles=broker,controller", "controller.quorum.voters=10@localhost:9010",
		"controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://:9092,CONTROLLER://:9010",
		"advertised.listeners=PLAINTEXT://{machineIP}:{nodePort},CONTROLLER://localhost:90{id}",
	})
	return settings, out.String()
}

const testClusterID = "-1a0WbGkQ5mZ3x8NcT7vHg"

func TestOnlyVotersAreControllers(t *testing.T) {
	for id, want := range map[string]string{
		"10": "broker,controller PLAINTEXT://[::1]:30010,CONTROLLER://localhost:9010",
		"1":  "broker PLAINTEXT://[::1]:30001",
	} {
		settings, errs := startKafka(t, id, t.TempDir(), testClusterID)
		if got := settings["process.roles"] + " " + settings["advertised.listeners"]; got != want {
			t.Errorf("node %s: got %q, want %q\n%s", id, got, want, errs)
		}
	}
}

func TestAVolumeKeepsItsOwner(t *testing.T) {
	volume := t.TempDir()
	for _, tt := range []struct {
		id, cluster string
		starts      bool
	}{
		{"1", testClusterID, true},
		{"2", testClusterID, false},
		{"", testClusterID, false},
		{"1", "r1a0WbGkQ5mZ3x8NcT7vHg", false},
		{"1", testClusterID, true},
	} {
		if settings, errs := startKafka(t, tt.id, volume, tt.cluster); (settings != nil) != tt.starts {
			t.Errorf("node %q of cluster %s started: %t; want %t\n%s",
				tt.id, tt.cluster, settings != nil, tt.starts, errs)
		}
	}
	volume = t.TempDir()
	for _, id := range []int{1, 2, 1} {
		if err := claimDataDir(volume, id, 3); (err == nil) != (id == 1) {
			t.Errorf("ZooKeeper server %d: %v", id, err)
		}
	}
}

func TestAReinstallCannotResizeAnEnsemble(t *testing.T) {
	volume := t.TempDir()
	for _, size := range []int{3, 7, 1, 3} {
		var out strings.Builder
		env := &cli.Env{Out: io.Discard, Err: &out, Getenv: func(string) string { return "1" }}
		env.Servers.RunZooKeeper = func([]string) int { return 0 }
		args := []string{"zookeeper", "--run-dir=" + t.TempDir(), "dataDir=" + volume}
		for i := range size {
			args = append(args, fmt.Sprintf("server.%d=127.0.0.%[1]d:2888:3888", i+1))
		}
		started := Run(env, args) == 0
		if started != (size == 3) || !started && !strings.Contains(out.String(), "replicas=3") {
			t.Errorf("%d servers: started is %t: %s", size, started, &out)
		}
	}
}

func TestUsers(t *testing.T) {
	secret := t.TempDir()
	os.Mkdir(filepath.Join(secret, "..data"), 0o700)
	for user, password := range map[string]string{
		"echo": "pw\n", "notepad": "\xef\xbb\xbfpw\r\n", "powershell": "\xff\xfep\x00w\x00\r\x00\n\x00",
		"1.quotes": `é" user_x="\`, "dollar": "${pw}", "empty": "\n", "lines": "a\nb", "space": "pw \n",
	} {
		os.WriteFile(filepath.Join(secret, user), []byte(password), 0o600)
	}
	want := map[string]string{
		"user_echo": "pw", "user_notepad": "pw", "user_powershell": "pw", "user_1.quotes": `é" user_x="\`,
	}
	text, problems, _ := zooKeeperUsers.render(secret)
	file, err := jaas.Parse(text)
	if err != nil || len(problems) != 4 || !maps.Equal(file["Server"][0].Options, want) {
		t.Errorf("ZooKeeper: %s, %q, %v", text, problems, err)
	}
	want["user_dollar"] = "${pw}"
	text, problems, _ = kafkaUsers.render(secret)
	modules, err := jaas.ParseInline(text)
	if err != nil || len(problems) != 3 || !maps.Equal(modules[0].Options, want) {
		t.Errorf("Kafka: %s, %q, %v", text, problems, err)
	}
}

func TestTheNodesCertificateIsASuperUser(t *testing.T) {
	store := certtest.NewCA(t).Issue("node").Path
	for _, tt := range []struct{ given, rules, want string }{
		{"", "", "User:CN=node"},
		{"User:CN=wrong;User:admin", "", "User:CN=wrong;User:admin;User:CN=node"},
		{"User:CN=node;User:admin", "", "User:CN=node;User:admin"},
		{"", "RULE:^CN=(.*)$/$1/U", "User:NODE"},
		{"", "RULE:^CN=(.*)$/$1;User:other/", ""},
		{"", "RULE:^O=(.*)$/$1/", ""},
	} {
		settings := map[string]string{
			"ssl.keystore.location": store, "super.users": tt.given, "ssl.principal.mapping.rules": tt.rules,
		}
		err := addNodeSuperUser(settings)
		if got := settings["super.users"]; got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: got %q and error %v", tt, got, err)
		}
	}
}

func TestAReinstallCannotChangeTheVoters(t *testing.T) {
	for _, count := range []int{1, 3} {
		volume := t.TempDir()
		startKafka(t, "10", volume, testClusterID)
		readOrRecord(filepath.Join(volume, voterCountFile), count)
		if settings, errs := startKafka(t, "10", volume, testClusterID); (settings != nil) != (count == 1) {
			t.Errorf("a volume of %d voters: %s", count, errs)
		}
	}
}
