//go:build long

package clustertest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"
)

// newestMetadataFile returns the path of the last file with the suffix in a node's metadata log.
func newestMetadataFile(t *testing.T, n *Node, suffix string) string {
	entries, err := n.Disk.ReadDir(quorumLogDir)
	for _, e := range slices.Backward(entries) {
		if strings.HasSuffix(e.Name(), suffix) {
			return quorumLogDir + "/" + e.Name()
		}
	}
	t.Fatalf("no %s file: %v", suffix, err)
	return ""
}

func TestMetadataRepair_AtAStart(t *testing.T) {
	t.Parallel()
	snapshots := []string{"metadata.log.max.snapshot.interval.ms=2000"}
	for name, tc := range map[string]struct {
		config Config
		suffix string
	}{
		"from the other voters":  {Config{Combined: 3}, ".log"},
		"from the snapshot":      {Config{Combined: 1, Properties: snapshots}, ".log"},
		"from an older snapshot": {Config{Combined: 1, Properties: snapshots}, ".checkpoint"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, tc.config, func(t *testing.T, c *Cluster) {
				n := c.Node(1)
				for _, topic := range []string{"marker", "later"} {
					c.CreateTopicOn(topic, []int32{n.ID})
					c.Produce(topic, 0, "a")
				}
				time.Sleep(5 * time.Second)
				n.Stop()
				file := newestMetadataFile(t, n, tc.suffix)
				c.must(n.Disk.Chmod(file, 0o644))
				editSegment(t, n, file, corruptText("marker"))
				for range 2 {
					n.Start()
					c.Eventually(func(context.Context) error { return n.Server().Ready() })
					wantValues(t, c.Consume("marker", 0), "a")
					wantValues(t, c.Consume("later", 0), "a")
					n.Stop()
				}
			})
		})
	}
}

func TestMetadataRepair_NewBrokerJoinsADamagedLeader(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("marker", []int32{2})
		c.Produce("marker", 0, "a")
		n := c.Node(3)
		n.Stop()
		n.Wipe()
		editSegment(t, c.Node(1), newestMetadataFile(t, c.Node(1), ".log"), corruptText("marker"))
		n.Start()
		awaitLogged(c, c.Node(1), "replacing an unreadable part")
		c.Eventually(func(context.Context) error { return n.Server().Ready() })
		time.Sleep(10 * time.Second) // The other broker repeats its history check meanwhile.
		wantValues(t, c.Consume("marker", 0), "a")
	})
}
