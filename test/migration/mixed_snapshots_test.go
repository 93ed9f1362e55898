//go:build processes

package migration

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// With these settings, a new cluster soon has a snapshot, which takes many chunks.
const smallSnapshots = `metadata.log.max.record.bytes.between.snapshots=500
controller.quorum.fetch.snapshot.max.bytes=120
`

// TestMixedSnapshots starts the third voter of a quorum late, so that it needs the other kind's snapshot.
func TestMixedSnapshots(t *testing.T) {
	for _, kinds := range [][2]string{{launch.Apache, launch.Kalda}, {launch.Kalda, launch.Apache}} {
		t.Run(kinds[0], func(t *testing.T) {
			e := suite.New(t)
			e.Check(fmt.Sprintf("%s fetches a snapshot from %s", kinds[1], kinds[0]), func() error {
				return joinLate(cluster.New(e, kinds[0]), kinds[1])
			})
		})
	}
}

func joinLate(c *cluster.Cluster, kind string) error {
	late := c.Nodes[cluster.Size-1]
	late.Kind = kind
	err := launch.Each(c.Nodes, func(n *launch.Kafka) error {
		return errors.Join(cluster.ConfigureKRaft(n, c.StaticQuorum()+smallSnapshots), n.Format())
	})
	if err != nil {
		return err
	}
	if err := launch.Each(c.Others(late), (*launch.Kafka).Launch); err != nil {
		return err
	}
	if err := c.Await(func() error { return launch.Each(c.Others(late), hasSnapshot) }); err != nil {
		return err
	}
	if err := errors.Join(late.Launch(), c.Await(c.InSync), c.AwaitSameMetadata(c.Nodes[0], late)); err != nil {
		return err
	}
	if segments, err := late.PartitionFiles("__cluster_metadata-0", ".log"); err != nil || isAtZero(segments[0]) {
		return errors.Join(err, errors.New("the node has installed no snapshot"))
	}
	if kind == launch.Kalda && !strings.Contains(late.Log(), "pipelining fetches of the snapshot") {
		return errors.New("the node has fetched one chunk at a time")
	}
	return nil
}

func hasSnapshot(n *launch.Kafka) error {
	files, err := n.PartitionFiles("__cluster_metadata-0", ".checkpoint")
	if err == nil && isAtZero(files[len(files)-1]) {
		return errors.New("there is only the bootstrap snapshot")
	}
	return err
}

func isAtZero(file string) bool {
	return strings.HasPrefix(filepath.Base(file), strings.Repeat("0", 20))
}
