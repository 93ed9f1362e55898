//go:build long

package clustertest

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/storage"
)

const quorumLogDir = "/data/__cluster_metadata-0"

// awaitVoters waits until the voters are exactly these nodes with their present disks, and have caught up.
func (c *Cluster) awaitVoters(nodes ...*Node) {
	c.t.Helper()
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	want := map[int32][16]byte{}
	for _, n := range nodes {
		want[n.ID] = n.voterDirectory()
	}
	c.Eventually(func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, c.ActiveController())
		if err != nil || len(resp.Topics) == 0 {
			return errors.Join(err, errors.New("the quorum was not described"))
		}
		got, p := map[int32][16]byte{}, resp.Topics[0].Partitions[0]
		for _, v := range p.CurrentVoters {
			if got[v.ReplicaID] = v.ReplicaDirectoryID; v.LogEndOffset != p.HighWatermark {
				return fmt.Errorf("voter %d is at %d of %d", v.ReplicaID, v.LogEndOffset, p.HighWatermark)
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the voters are %x, want %x", got, want)
		}
		return nil
	})
}

func (n *Node) voterDirectory() [16]byte {
	p, err := sidefile.LoadProperties(n.Disk, "/data")
	n.cluster.must(err)
	id, err := base64.RawURLEncoding.DecodeString(p.DirectoryID)
	n.cluster.must(err)
	return [16]byte(id)
}

func (n *Node) addVoter(voter *Node) kerr.Code {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = voter.ID, voter.voterDirectory()
	req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: voter.Host, Port: controllerPort}}
	resp, err := req.RequestWith(n.cluster.t.Context(), n)
	n.cluster.must(err)
	return kerr.Code(resp.ErrorCode)
}

func (n *Node) removeVoter(voter *Node) kerr.Code {
	req := &kmsg.RemoveRaftVoterRequest{VoterID: voter.ID, VoterDirectoryID: voter.voterDirectory()}
	resp, err := req.RequestWith(n.cluster.t.Context(), n)
	n.cluster.must(err)
	return kerr.Code(resp.ErrorCode)
}

func (n *Node) setKRaftVersion(level int16, kind int8) kerr.Code {
	return n.setFeature(meta.FeatureKRaft, level, kind)
}

func (n *Node) setFeature(name string, level int16, kind int8) kerr.Code {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: name, MaxVersionLevel: level, UpgradeType: kind},
	}
	resp, err := req.RequestWith(n.cluster.t.Context(), n)
	n.cluster.must(err)
	return kerr.Code(resp.ErrorCode)
}

// awaitReadiness waits until the node is ready or, given a reason, until it is not for that reason.
func (n *Node) awaitReadiness(reason string) {
	n.cluster.t.Helper()
	n.cluster.Eventually(func(context.Context) error {
		err := n.Server().Ready()
		if (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
			return errors.Join(fmt.Errorf("readiness of %s: want %q", n.Host, reason), err)
		}
		return nil
	})
}

// Controllers register from metadata.version 3.7 on, and a further update needs all their registrations.
func TestFeatureUpdateRightAfterControllersBeginToRegister(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Format.Release = "3.6"
		}
		c.Start()
		time.Sleep(3 * time.Second)
		for _, level := range []int16{15, 16} { // 3.7-IV0 and 3.7-IV1
			wantOutcome(t, c.Node(4).setFeature(meta.FeatureMetadata, level, meta.UpgradeOnly), kerr.None)
			time.Sleep(time.Second)
		}
	})
}

func TestStaticVotersBecomeDynamicAndTheLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		via, old := c.Node(4), c.ActiveController()
		joiner := c.Add(5, Controller, "controller.quorum.voters=", "controller.quorum.bootstrap.servers=node1:9093")
		joiner.Start()
		wantOutcome(t, via.addVoter(joiner), kerr.UnsupportedVersion)
		time.Sleep(time.Second) // The voters report to the leader.
		wantOutcome(t, via.setKRaftVersion(1, meta.UpgradeOnly), kerr.None)
		wantOutcome(t, via.setKRaftVersion(0, meta.SafeDowngrade), kerr.InvalidUpdateVersion)
		wantOutcome(t, via.addVoter(joiner), kerr.None)
		wantOutcome(t, via.addVoter(joiner), kerr.DuplicateVoter)
		wantOutcome(t, via.removeVoter(old), kerr.None)
		wantOutcome(t, via.removeVoter(old), kerr.VoterNotFound)
		c.PowerOff(LoseUnsynced, c.Nodes...)
		c.Start(c.Except(old)...)
		c.awaitVoters(c.Except(old, via)...)
		c.CreateTopic("t", 1, 1)
	})
}

func TestAutoJoinReplacesAWipedVoterButNotARunningOne(t *testing.T) {
	t.Parallel()
	cfg := Config{Combined: 3, Dynamic: true, Properties: []string{
		"controller.quorum.auto.join.enable=true", "metadata.log.max.record.bytes.between.snapshots=500",
	}}
	Run(t, cfg, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		c.Produce("t", 0, "a")
		wiped := c.ActiveController()
		wiped.Wipe()
		wiped.Start()
		c.awaitVoters(c.Nodes...)
		c.AwaitConverged("t", 0)

		duplicate := c.Add(wiped.ID, Combined, "initial.broker.registration.timeout.ms=12000")
		duplicate.Launch()
		if err := duplicate.AwaitStarted(); !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			t.Fatalf("the duplicate's start: %v", err)
		}
		c.awaitVoters(c.Except(duplicate)...)
		wiped.awaitReadiness("")
	})
}

func TestABrokerStopsWhenAnotherHasTakenItsID(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		c.Isolate(c.Node(2))
		c.Add(2, Broker).Start()
		c.Net.Heal()
		if err := c.Node(2).AwaitExit(); err == nil || !strings.Contains(err.Error(), "node.id must be unique") {
			t.Fatal(err)
		}
	})
}

func TestOnlyTheNodeWithTheWrongClusterIDStops(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes[2:] {
			n.Format.ClusterID = storage.NewID().String()
			n.Launch()
		}
		c.Start(c.Nodes[:2]...)
		for _, n := range c.Nodes[2:] {
			if err := n.AwaitExit(); err == nil || !strings.Contains(err.Error(), "another cluster id") {
				t.Errorf(`%s: AwaitExit() = %v; want an error with "another cluster id"`, n.Host, err)
			}
		}
		c.CreateTopic("t", 1, 2)
	})
}

func TestAnyBrokerShowsATopicAsSoonAsItHasCreatedIt(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: n.Host, NumPartitions: 1, ReplicationFactor: 1}}
			_, err := req.RequestWith(t.Context(), n)
			c.must(err)
			_, err = n.describe(t.Context(), n.Host)
			c.must(err)
		}
	})
}

// Apache's brokers pass a controller's CreateTopics response on as it is.
func TestAControllerDescribesConfigs(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
		created, err := create.RequestWith(t.Context(), c.Node(1))
		c.must(err)
		described, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"},
		}}).RequestWith(t.Context(), c.Node(1))
		c.must(err)
		if n := len(created.Topics[0].Configs); n == 0 || n != len(described.Resources[0].Configs) {
			t.Fatalf("created with %d configs, described as %+v", n, described)
		}
	})
}

// The log holds an assignment without node 2, and an older topic of the same name. Neither may be acted on.
func TestReplayingOldMetadataDeletesNoLog(t *testing.T) {
	t.Parallel()
	cfg := Config{Controllers: 1, Brokers: 2, Properties: []string{"controller.quorum.fetch.max.bytes=1"}}
	Run(t, cfg, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2})
		_, err := c.Admin().DeleteTopic(t.Context(), "t")
		c.must(err)
		c.CreateTopicOn("t", []int32{3})
		_, err = c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2}}})
		c.must(err)
		c.AwaitISR("t", 0, 2)
		c.Produce("t", 0, "a")
		n := c.Node(2)
		n.Stop()
		c.must(n.Disk.RemoveAll(quorumLogDir))
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestAVoterRecoversFromDamagedMetadata(t *testing.T) {
	t.Parallel()
	cfg := Config{Combined: 3, Properties: []string{"metadata.log.max.record.bytes.between.snapshots=1000"}}
	Run(t, cfg, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		c.Produce("t", 0, "a")
		n := c.ActiveController()
		damageNewest := func(suffix string) (name string, data []byte) {
			n.Kill()
			entries, err := n.Disk.ReadDir(quorumLogDir)
			c.must(err)
			for _, e := range entries {
				if filepath.Ext(e.Name()) == suffix {
					name = filepath.Join(quorumLogDir, e.Name())
				}
			}
			data, err = vfs.ReadFile(n.Disk, name)
			c.must(err)
			data[len(data)-3] ^= 1
			c.must(errors.Join(n.Disk.Remove(name), vfs.WriteInPlace(n.Disk, name, data, true)))
			return name, data
		}
		damageNewest(".log") // A bad last batch is a torn write, and is fetched again.
		n.Start()
		n.awaitReadiness("")

		name, damaged := damageNewest(".checkpoint")
		n.Start()
		awaitLogged(c, n, name)
		if kept, err := vfs.ReadFile(n.Disk, name+".damaged"); err != nil || !bytes.Equal(kept, damaged) {
			t.Fatal("the damaged snapshot was changed", err)
		}
		n.Kill()
		c.must(n.Disk.Rename(quorumLogDir, "/aside"))
		n.Start()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a")
	})
}
