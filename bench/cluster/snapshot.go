//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The metadata gets about 49 MB of client quotas, which is enough for two snapshots at the default interval.
// Apache cannot write a snapshot if 1,024 records exceed 8 MiB.
const quotaRequests, quotasPerRequest, quotaNameBytes = 50, 140, 7000

// measureKRaftSnapshot starts a new broker, and times its copy of the metadata snapshot: from the creation of
// the partial file until that is verified, synced and renamed. The quotas stay, so the row should come last.
func measureKRaftSnapshot(ctx context.Context, c *cluster, _ time.Duration) ([]figure, error) {
	if err := c.growMetadata(ctx); err != nil {
		return nil, err
	}
	n, err := c.newBroker()
	if err != nil {
		return nil, err
	}
	if err := n.Launch(); err != nil {
		return nil, err
	}
	var start time.Time
	var size int64
	err = c.retryEvery(ctx, 2*time.Millisecond, func() (err error) {
		if _, err := n.PartitionFiles(metadataFolder, ".checkpoint*"); err != nil {
			return errors.Join(err, n.Crashed())
		}
		if start.IsZero() {
			start = time.Now()
		}
		if size, err = n.fileBytes(metadataFolder, "*.checkpoint"); size == 0 {
			return errors.Join(err, errors.New("the snapshot is incomplete"))
		}
		return nil
	})
	megabytes := float64(size) / 1e6
	figures := []figure{{"MB/s", megabytes / time.Since(start).Seconds()}, {"MB", megabytes}}
	return figures, errors.Join(err, n.Kill(), os.RemoveAll(n.Data))
}

// growMetadata changes nothing when it runs again.
func (c *cluster) growMetadata(ctx context.Context) error {
	restore := c.withoutDelays()
	defer restore()
	padding := strings.Repeat("x", quotaNameBytes)
	for i := range quotaRequests {
		var req kmsg.AlterClientQuotasRequest
		for j := range quotasPerRequest {
			name := fmt.Sprint(i, "-", j, padding)
			req.Entries = append(req.Entries, kmsg.AlterClientQuotasRequestEntry{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &name}},
				Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}},
			})
		}
		var resp kmsg.AlterClientQuotasResponse
		if err := c.callAdmin(ctx, &req, &resp); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.Entries[0].ErrorCode); err != nil {
			return fmt.Errorf("adding quotas: %w", err)
		}
	}
	return c.awaitQuiet(ctx, 250*time.Millisecond)
}

// newBroker formats a node with the settings of the others, but without the controller role.
func (c *cluster) newBroker() (*node, error) {
	like := c.nodes[0]
	id := len(like.Env.Processes()) // No earlier node has had it.
	k := like.Env.NewKafka(fmt.Sprint(c.kind, "-", id), like.Kind, id)
	k.Binary, k.Release, k.JVM = like.Binary, like.Release, like.JVM
	settings, err := os.ReadFile(like.ConfigFile)
	if err != nil {
		return nil, err
	}
	err = k.WriteConfig(fmt.Sprintf("%s\nprocess.roles=broker\nnode.id=%d\nlog.dirs=%s\n"+
		"listeners=PLAINTEXT://%s\nadvertised.listeners=PLAINTEXT://%[4]s\n", settings, id, k.Data, k.Address()))
	return &node{Kafka: k, addr: k.Address()}, errors.Join(err, k.Format())
}
