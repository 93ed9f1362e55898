//go:build long

package zkbroker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

func putZnode(t *testing.T, c *clustertest.Cluster, at string, data []byte) {
	t.Helper()
	s := c.ZooKeeperSession()
	defer s.Close()
	must(t, s.EnsurePath(t.Context(), path.Dir(at), jute.OpenACL()))
	_, err := s.Create(t.Context(), zkclient.Node{Path: at, Data: data, ACL: jute.OpenACL()})
	if zkclient.CodeOf(err) == jute.NodeExists {
		_, err = s.Set(t.Context(), at, data, zkclient.AnyVersion)
	}
	must(t, err)
}

func readConfig(t *testing.T, c *clustertest.Cluster, at string) znode.Config {
	t.Helper()
	data, _, err := c.ZooKeeperSession().Get(t.Context(), at, false)
	stored, decodeErr := znode.DecodeConfig(data)
	must(t, err, decodeErr)
	return stored
}

func awaitTopicConfig(c *clustertest.Cluster, n *clustertest.Node, topic, key, want string) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{key}},
	}}
	c.Eventually(func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, n)
		if err != nil {
			return err
		}
		if got := resp.Resources[0].Configs; len(got) != 1 || *got[0].Value != want {
			return fmt.Errorf("%s does not have %s=%s", n.Host, key, want)
		}
		return nil
	})
}

func setTopicConfig(ctx context.Context, n *clustertest.Node, key, value string) error {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	resp, err := req.RequestWith(ctx, n)
	if err == nil && resp.Resources[0].ErrorCode != 0 {
		err = errors.New(*resp.Resources[0].ErrorMessage)
	}
	return err
}

func TestConfigs_ConcurrentWritersLoseNothing(t *testing.T) {
	run(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1})
		want := znode.Config{"vendor.key": "x"}
		putZnode(t, c, "/config/topics/t", want.Encode()) // without a notification
		keys := []string{"segment.bytes", "retention.ms", "message.timestamp.difference.max.ms"}
		errs := make(chan error)
		for i, key := range keys {
			want[key] = "1000"
			go func() { errs <- setTopicConfig(t.Context(), c.Nodes[i], key, "1000") }()
		}
		must(t, <-errs, <-errs, <-errs)
		if got := readConfig(t, c, "/config/topics/t"); !maps.Equal(got, want) {
			t.Errorf("the znode holds %v, want %v", got, want)
		}
		for _, n := range c.Nodes {
			for _, key := range keys {
				awaitTopicConfig(c, n, "t", key, "1000")
			}
		}
	})
}

func TestMalformedZnodes_AreNamedAndSkipped(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		c.CreateTopicOn("t", []int32{1}, "cleanup.policy=compact")
		putZnode(t, c, znode.ConfigChangePrefix+"0000000090", []byte("{"))
		awaitLog(c, n, "config_change_0000000090")
		n.Stop()
		paths := []string{"/config/topics/t", "/config/users/u", "/brokers/topics/bad"}
		for _, at := range paths {
			putZnode(t, c, at, []byte("{"))
		}
		n.Start()
		for _, at := range paths {
			awaitLog(c, n, at+": malformed")
		}
		awaitTopicConfig(c, n, "t", "retention.ms", "-1")
		if err := setTopicConfig(t.Context(), n, "segment.ms", "1"); err == nil || !strings.Contains(err.Error(), paths[0]) {
			t.Errorf("overwriting a malformed config gave %v", err)
		}
		putZnode(t, c, paths[0], znode.Config{"retention.ms": "5"}.Encode())
		notification := znode.ConfigChangePrefix + "0000000091"
		putZnode(t, c, notification, znode.EncodeConfigChange(znode.Entity{Type: znode.Topics, Name: "t"}))
		awaitTopicConfig(c, n, "t", "retention.ms", "5")
		time.Sleep(15 * time.Minute)
		c.AwaitNoZnode(notification)
	})
}

func TestQuotasAndCredentials_ShareAUsersZnode(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		user := kadm.ClientQuotaEntityComponent{Type: "user", Name: new("CN=a b")}
		limit := []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e7}}
		altered, err := c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{
			{Entity: kadm.ClientQuotaEntity{user, {Type: "client-id"}}, Ops: limit},
			{Entity: kadm.ClientQuotaEntity{user}, Ops: limit},
		})
		must(t, err, altered[0].Err, altered[1].Err)
		upserted, err := c.Admin().AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: *user.Name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
		must(t, err, upserted.Error())
		if got := readConfig(t, c, "/config/users/CN%3Da%20b"); len(got) != 2 || got["producer_byte_rate"] != "10000000" {
			t.Errorf("the user's znode holds %v", got)
		}
		c.Node(1).Stop()
		c.Start()
		quotas, err := c.Admin().DescribeClientQuotas(t.Context(), false, nil)
		users, usersErr := c.Admin().DescribeUserSCRAMs(t.Context())
		must(t, err, usersErr)
		if len(quotas) != 2 || len(users[*user.Name].CredInfos) != 1 {
			t.Errorf("after a restart: quotas %v, users %v", quotas, users)
		}
	})
}
