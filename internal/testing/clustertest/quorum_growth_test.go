//go:build long

package clustertest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// unpackOnto extracts a data folder from testdata onto a node's disk.
func (c *Cluster) unpackOnto(n *Node, archive string) {
	packed, err := os.ReadFile(filepath.Join("testdata", archive))
	c.must(err)
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	c.must(err)
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		c.must(err)
		if name := filepath.Clean("/" + h.Name); h.Typeflag == tar.TypeDir {
			c.must(n.Disk.MkdirAll(name, 0o755))
		} else {
			data, err := io.ReadAll(files)
			c.must(errors.Join(err, vfs.WriteInPlace(n.Disk, name, data, true)))
		}
	}
}

// This follows "Grow one node into a cluster" in docs/how-to/by-hand.md. Release 957038b wrote the
// folders, one with controller.quorum.voters=1@localhost:9093 and one without a configuration file. Each
// holds the topic orders with three records, which the group billing has consumed.
func TestAReleasedFolderGrowsToThreeNodesAndOutlivesTheFirst(t *testing.T) {
	t.Parallel()
	for kind, offsetsPartitions := range map[string]int32{"static": 3, "dev": 50} {
		t.Run(kind, func(t *testing.T) {
			Run(t, Config{Combined: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
				first := c.Node(1)
				c.unpackOnto(first, "957038b-"+kind+".tar.gz")
				c.growToThreeVoters(first)
				plan := kadm.AlterPartitionAssignmentsReq{"orders": {0: {1, 2, 3}}}
				_, err := c.Admin().AlterPartitionAssignments(t.Context(), plan)
				c.must(err)
				c.AwaitISR("orders", 0, 1, 2, 3)
				for p := range offsetsPartitions {
					c.AwaitISR("__consumer_offsets", p, 1, 2, 3)
				}

				first.Wipe()
				c.Produce("orders", 0, "d")
				wantValues(t, c.Consume("orders", 0), "a", "b", "c", "d")
				survivor := kadm.NewClient(c.Client(kgo.SeedBrokers(c.Node(2).Addr())))
				offsets, err := survivor.FetchOffsets(t.Context(), "billing")
				if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 3 {
					t.Fatalf("the group's offsets: %v, %v", offsets, err)
				}
				c.CreateTopic("later", 1, 2)
			})
		})
	}
}

func (c *Cluster) growToThreeVoters(first *Node) {
	first.Start()
	if code := first.setKRaftVersion(1, meta.UpgradeOnly); code != kerr.None {
		c.t.Fatal("raising kraft.version:", code)
	}
	identity, err := sidefile.LoadProperties(first.Disk, "/data")
	c.must(err)
	for _, id := range []int32{2, 3} {
		n := c.Add(id, Combined, "controller.quorum.voters=", "controller.quorum.bootstrap.servers=node1:9093")
		n.Format.ClusterID = identity.ClusterID
		n.Start()
		if code := n.addVoter(n); code != kerr.None {
			c.t.Fatalf("adding voter %d: %v", id, code)
		}
	}
	first.Stop()
	first.Properties = c.Node(2).Properties
	first.Start()
	c.awaitVoters(c.Nodes...)
}
