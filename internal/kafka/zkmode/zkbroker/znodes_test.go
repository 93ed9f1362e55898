//go:build long

package zkbroker_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
)

// deleteOps returns the operations that remove a znode and its children.
func deleteOps(t *testing.T, s *zkclient.Session, at string) (ops []zkclient.Op) {
	t.Helper()
	children, _, err := s.Children(t.Context(), at, false)
	must(t, err)
	for _, name := range children {
		ops = append(ops, deleteOps(t, s, at+"/"+name)...)
	}
	return append(ops, zkclient.DeleteOp(at, zkclient.AnyVersion))
}

func deleteAll(t *testing.T, c *clustertest.Cluster, at string) {
	t.Helper()
	s := c.ZooKeeperSession()
	_, err := s.Multi(t.Context(), deleteOps(t, s, at)...)
	must(t, err)
}

func TestRemovedNotifications_LoseNoChange(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		for _, value := range []string{"1000001", "1000002"} { // The second notification has the first's name.
			deleteAll(t, c, znode.ConfigChangesPath)
			time.Sleep(time.Second)
			must(t, setTopicConfig(t.Context(), c.Node(1), "retention.ms", value))
			awaitTopicConfig(c, c.Node(2), "t", "retention.ms", value)
		}

		s := c.ZooKeeperSession()
		create := func(at string, data []byte) zkclient.Op {
			return zkclient.CreateOp(zkclient.Node{Path: at, Data: data, ACL: jute.OpenACL()})
		}
		set := func(value string) zkclient.Op {
			return zkclient.SetOp("/config/topics/t", znode.Config{"retention.ms": value}.Encode(), zkclient.AnyVersion)
		}
		change := znode.EncodeConfigChange(znode.Entity{Type: znode.Topics, Name: "t"})
		first, second := znode.ConfigChangePrefix+"0000000000", znode.ConfigChangePrefix+"0000000001"
		_, err := s.Multi(t.Context(), append(deleteOps(t, s, znode.ConfigChangesPath),
			create(znode.ConfigChangesPath, nil), set("1000003"), create(first, change))...)
		must(t, err)
		awaitTopicConfig(c, c.Node(2), "t", "retention.ms", "1000003")
		_, err = s.Multi(t.Context(), set("1000004"), create(second, change), zkclient.DeleteOp(second, 0))
		must(t, err)
		awaitTopicConfig(c, c.Node(2), "t", "retention.ms", "1000004")
	})
}

func TestRemovedRegistrationsAndParents_AreCreatedAgain(t *testing.T) {
	run(t, 2, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		for i, at := range []string{
			znode.BrokerPath(1), znode.BrokerPath(2), znode.BrokersPath, znode.ControllerEpochPath, "/admin",
			znode.Topics.Path(), znode.LogDirEventsPath,
		} {
			deleteAll(t, c, at)
			time.Sleep(5 * time.Second)
			topic := "new" + string(rune('a'+i))
			c.CreateTopicOn(topic, []int32{2, 1}, "retention.ms=123456789")
			c.Produce(topic, 0, "a")
			awaitReady(c, c.Nodes...)
			c.AwaitISR("t", 0, 1, 2)
			_, err := c.Admin().DeleteTopic(t.Context(), topic)
			must(t, err)
			c.AwaitNoZnode(znode.TopicPath(topic))
		}
	})
}

func TestLostZooKeeper_AdviceLeadsToAStart(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n, z := c.Node(1), c.ZooKeepers[0]
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a")
		c.CreateTopicOn("later", []int32{1}) // The broker notes the producer ids with the next change.
		time.Sleep(time.Minute)
		loseZooKeeper := func() {
			n.Stop()
			z.Stop()
			z.Disk = vfs.NewMem()
			z.Start()
		}
		loseZooKeeper()
		p, err := sidefile.LoadProperties(n.Disk, "/data")
		must(t, err)
		id := `{"version":"1","id":"` + p.ClusterID + `"}`
		wantRefusal(t, n, id)
		putZnode(t, c, znode.ClusterIDPath, []byte(id))
		wantRefusal(t, n, "--accept-loss")
		n.AcceptLosses()
		n.Start()

		loseZooKeeper()
		must(t, n.Disk.Remove("/data/meta.properties"))
		wantRefusal(t, n, `{"version":"1","id":"CLUSTER"}`)
		putZnode(t, c, znode.ClusterIDPath, []byte(`{"version":"1","id":"CLUSTER"}`))
		must(t, vfs.WriteFile(n.Disk, "/data/meta.properties", []byte("version=0\nbroker.id=1\ncluster.id=CLUSTER\n")))
		n.Start()
		c.CreateTopicOn("u", []int32{1})
		c.Produce("u", 0, "b")
		if log, err := n.Segments("t", 0); len(log) == 0 {
			t.Errorf("the old topic's log is gone: %v", err)
		}
	})
}

// forwardAs34 forwards a client's requests, and fails the test on one that ZooKeeper 3.4 does not have.
func forwardAs34(t *testing.T, client, server net.Conn) {
	defer client.Close()
	defer server.Close()
	go func() { _, _ = io.Copy(client, server) }() // It ends with the connections.
	for isConnect := true; ; isConnect = false {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(client, frame); err != nil {
			return
		}
		frame = slices.Concat(frame, make([]byte, binary.BigEndian.Uint32(frame)))
		if _, err := io.ReadFull(client, frame[4:]); err != nil {
			return
		}
		if op := jute.OpCode(binary.BigEndian.Uint32(frame[8:])); !isConnect && op > jute.OpMulti && op != jute.OpSetWatches {
			t.Errorf("ZooKeeper 3.4 has no operation %d", op)
		}
		_, _ = server.Write(frame) // If this fails, so does the next read.
	}
}

func TestZooKeeper34_HasEveryRequestOfABroker(t *testing.T) {
	clustertest.Run(t, clustertest.Config{
		ZooKeepers: 1, Brokers: 2, Stopped: true, Properties: []string{"zookeeper.connect=old:2181" + clustertest.Chroot},
	}, func(t *testing.T, c *clustertest.Cluster) {
		proxy := c.Net.Host("old")
		listener, err := proxy.Listen("old:2181")
		must(t, err)
		defer proxy.Kill()
		go func() {
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				if server, err := proxy.Dial(t.Context(), "zk1:2181"); err == nil {
					go forwardAs34(t, client, server)
				}
			}
		}()
		c.Start()
		c.CreateTopicOn("t", []int32{1, 2})
		must(t, setTopicConfig(t.Context(), c.Node(1), "retention.ms", "123456789"))
		first := c.ZKController()
		first.Stop()
		c.Produce("t", 0, "a")
		first.Start()
		c.AwaitConverged("t", 0)
	})
}

func TestListenersInZnodes_ReplaceThoseOfTheFile(t *testing.T) {
	run(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(1)
		n.Stop()
		stored := znode.Config{
			"listeners":            "PLAINTEXT://node1:9092,OUTSIDE://node1:9099",
			"advertised.listeners": "PLAINTEXT://node1:9092,OUTSIDE://public:443",
		}
		putZnode(t, c, "/config/brokers/1", stored.Encode())
		wantRefusal(t, n, "No security protocol defined for listener OUTSIDE")
		stored["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT"
		putZnode(t, c, "/config/brokers/1", stored.Encode())
		n.Properties = []string{"listeners=PLAINTEXT://zk1:9092"} // It could not be bound.
		n.Start()
		c.Eventually(func(ctx context.Context) error {
			resp, err := c.Request(ctx, "node1:9099", kmsg.NewPtrMetadataRequest())
			if err == nil && resp.(*kmsg.MetadataResponse).Brokers[0].Host != "public" {
				err = errors.New("the advertised address is not the znode's")
			}
			return err
		})
		data, _, err := c.ZooKeeperSession().Get(t.Context(), znode.BrokerPath(1), false)
		if !strings.Contains(string(data), "OUTSIDE://public:443") {
			t.Errorf("the registration is %s: %v", data, err)
		}
	})
}
