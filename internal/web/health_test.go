package web_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
)

func TestHealth_DamageOnAnotherBroker(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1, Brokers: 1})
	c.CreateTopicOn("t", []int32{2})
	for _, value := range []string{"first", "second", "third"} {
		c.Produce("t", 0, value)
	}
	const segment = "/data/t-0/00000000000000000000.log"
	content, err := vfs.ReadFile(c.Node(2).Disk, segment)
	check(t, err)
	check(t, vfs.WriteInPlace(c.Node(2).Disk, segment, bytes.Replace(content, []byte("second"), []byte("Xecond"), 1), false))
	v := visit(t, c.Node(1))
	v.expect("/topics/t/records?offset=1", `(?i)corrupt`)
	v.expect("/", `Unhealthy records-damaged Cause Broker 2 has damaged records .* t-0 \(offsets 1 to 1\)`)
	v.expect("/metrics", `kalda_health_finding{finding="records-damaged",node="2",severity="error"} 1`)
}

func TestHealth_OpenTransactionHasAMetric(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopicOn("t", []int32{1})
	producer := c.Producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	check(t, producer.BeginTransaction())
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	const series = `kafka_cluster_partition_laststableoffsetlag{partition="0",topic="t"} `
	visit(t, c.Node(1)).expect("/metrics", series+"1")
	check(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	visit(t, c.Node(1)).expect("/metrics", series+"0")
}

func TestHealth_ZooKeeperWordsObeyTheWhitelist(t *testing.T) {
	t.Parallel()
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	check(t, os.WriteFile(jaas, []byte(`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="a"; };`), 0o600))
	for _, tc := range []struct{ flags, setting, allowed string }{
		{"", "", "hlth"},
		{"", "4lw.commands.whitelist=ruok", ""},
		{"", "4lw.commands.whitelist=mntr,stck", "stck"},
		{"", "4lw.commands.whitelist=mntr,conf", "hlth paths"},
		{"", "4lw.commands.whitelist=hlth", "hlth paths"},
		{"-Djava.security.auth.login.config=" + jaas, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", ""},
	} {
		server, _ := startZooKeeper(t, tc.flags, tc.setting)
		for word, content := range map[string]string{"hlth": `"Disks"`, "stck": "goroutine profile"} {
			answer, err := zkquery.Word(t.Context(), transport.OS(), server.Addr().String(), word, 1<<10)
			if err != nil || strings.Contains(answer, content) != strings.Contains(tc.allowed, word) {
				t.Errorf("%s with %q: %q, %v", word, tc.setting, answer, err)
			}
			if word == "hlth" && strings.Contains(answer, server.Config().DataDir) != strings.Contains(tc.allowed, "paths") {
				t.Errorf("the paths with %q: %q", tc.setting, answer)
			}
		}
	}
}
