//go:build long

package migrate

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/storage"
)

func TestELR_IsEnabledAndAllowsRollback(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		for _, n := range f.Nodes {
			f.configure(n, "min.insync.replicas=2")
		}
		f.convert(options{controllersOption: "1@node1:9093"}, f.Nodes[:2]...)
		f.configure(f.Nodes[2], "min.insync.replicas=3")
		f.expectNoChange(f.Nodes[2], options{}, "--override min.insync.replicas=2")
		f.convert(options{overrides: []string{"min.insync.replicas=2"}}, f.Nodes[2])
		f.configure(f.Nodes[2], "min.insync.replicas=2")
		f.start(kraftFile)
		image := f.Nodes[0].Server().Image()
		if image.Feature(meta.FeatureELR) != 1 || image.Config(meta.ConfigBroker, "")["min.insync.replicas"] != "2" ||
			!image.AllowsZooKeeper() {
			f.t.Fatalf("features %v, defaults %v", image.Features(), image.Config(meta.ConfigBroker, ""))
		}
		f.CreateTopicOn("emptied", []int32{2, 3})
		f.Produce("emptied", 0, "x")
		f.Nodes[1].Stop()
		f.Nodes[2].Stop()
		if p := f.Nodes[0].Server().Image().Topic("emptied").Partition(0); len(p.ISR) > 0 || len(p.ELR) != 2 {
			f.t.Fatalf("the partition is %+v", p)
		}
		f.stop()

		f.convert(rollbackOptions, f.Nodes...)
		state, _ := znode.DecodePartitionState(f.tree()[znode.PartitionStatePath("emptied", 0)].Data)
		defaults, _ := znode.DecodeConfig(f.tree()["/config/brokers/<default>"].Data)
		if fmt.Sprint(state.ISR) != "[3]" || len(defaults) > 0 {
			f.t.Errorf("ZooKeeper has the ISR %v and the defaults %v", state.ISR, defaults)
		}
		f.start(zooKeeperFile)
		f.expectValues("emptied", "x")
	})
}

// Apache's controller empties every ISR as the brokers register, and can then elect only this replica.
func TestELR_SnapshotNamesALastKnownLeader(t *testing.T) {
	withStoppedCluster(t, 2, func(f fixture) {
		f.convert(options{controllersOption: "1@node1:9093"}, f.Nodes...)
		log, err := storage.ReadMetadataLog(f.Nodes[0].Disk, survey.Folder(f.Nodes[0].Disk, "/data/"+liveFolder))
		f.must(err)
		p := log.Image.Topic("t").Partition(0)
		if len(p.LastKnownELR) != 1 || !slices.Contains(p.ISR, p.LastKnownELR[0]) {
			f.t.Errorf("the partition is %+v; want an in-sync replica as its last known leader", p)
		}
		f.start(kraftFile)
		f.expectValues("t", "a")
		if p := f.Nodes[0].Server().Image().Topic("t").Partition(0); len(p.LastKnownELR) > 0 || p.Recovering {
			f.t.Errorf("after the election the partition is %+v", p)
		}
	})
}

func TestELR_StaysOffIfABrokerHasItsOwnMinimum(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		f.putZnode("/config/brokers/1", znode.Config{"min.insync.replicas": "1"}.Encode())
		f.convert(options{}, f.Nodes...)
		f.start(kraftFile)
		if features := f.Nodes[0].Server().Image().Features(); fmt.Sprint(features) != "map[metadata.version:21]" {
			f.t.Errorf("the features are %v", features)
		}
	})
}
