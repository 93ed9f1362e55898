//go:build long

package backup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/backup"
)

var tieredStorage = []string{
	"remote.log.storage.system.enable=true", "kalda.remote.storage.url=s3://b/p",
	"rlmm.config.remote.log.metadata.topic.num.partitions=1",
	"rlmm.config.remote.log.metadata.topic.replication.factor=1",
}

func TestRestore_TieredTopicLargerThanTheDisks(t *testing.T) {
	t.Parallel()
	// The small disk is once the leader's and once the follower's.
	for node := range 2 {
		t.Run(fmt.Sprint(node), func(t *testing.T) { restoreOntoSmallDisk(t, node) })
	}
}

func restoreOntoSmallDisk(t *testing.T, node int) {
	run(t, func(r *rig) {
		const records, keyBytes, room = 200, 256 << 10, 64 << 20 // The values are as large as the keys.
		r.CreateTopic("t", 1, 1, "remote.storage.enable=true", "segment.bytes=2097152")
		for i := range records {
			r.write("t", fmt.Sprint(i, " ", strings.Repeat("x", keyBytes)))
		}
		r.backup()

		config := clustertest.Config{Combined: 1, Brokers: 1, Properties: tieredStorage}
		small := &rig{Cluster: clustertest.New(r.t, config), t: r.t, store: r.store}
		disk := small.Nodes[node].Disk
		disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes + room})
		small.restore(backup.RestoreOptions{ReplicationFactor: 2}, 0)
		small.equal(small.overrides("t"), r.overrides("t"))
		small.equal(strings.Count(small.Node(1).Log()+small.Node(2).Log(), "no space"), 0)
		restored := small.Records("t", 0)
		small.equal(len(restored), records)
		for i, record := range restored {
			small.mentions(string(record.Value[:5]), fmt.Sprint(i, " "))
		}
	}, tieredStorage...)
}

func TestRestore_TieredTopicWithoutTieredStorage(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "remote.storage.enable=true", "local.retention.ms=1000")
		r.write("t", "a")
		r.backup()
		plain := r.another()
		plain.restore(backup.RestoreOptions{}, 0)
		plain.mentions(plain.notices, "must fit on the brokers' disks")
		plain.equal(plain.read("t"), "0:a")
	}, tieredStorage...)
}

func TestRestore_TranslatesAnotherVendorsSettings(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("t", 1, 1, "leader.replication.throttled.replicas=*")
		r.write("t", "a")
		m := r.backup()
		r.mentions(r.notices, "will not apply the setting leader.replication.throttled.replicas of these topics: t")
		m.Topic("t").Overrides = map[string]string{
			"delete.retention.ms": "-1", "retention.bytes": "plenty", "retention.ms": "3600000",
			"redpanda.remote.write": "true", "retention.local.target.ms": "86400000",
		}
		object, err := m.Encode()
		r.must(err)
		content := strings.NewReader(string(object))
		r.must(r.repo().Store.Put(r.t.Context(), "b/"+m.ID.ManifestKey(), content, content.Size(), func(int) error { return nil }))

		other := r.another(tieredStorage...)
		other.restore(backup.RestoreOptions{}, 0)
		other.mentions(other.notices, `retention.bytes="plenty" is not understood`)
		other.equal(other.overrides("t"), map[string]string{
			"delete.retention.ms": "31536000000000", "retention.bytes": "-1", "retention.ms": "3600000",
			"remote.storage.enable": "true", "local.retention.ms": "-2", "local.retention.bytes": "-2",
		})
	})
}
