package meta_test

import (
	"errors"
	"math"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// imageAfterSnapshot applies records at the latest metadata.version, and passes the image through a snapshot.
func imageAfterSnapshot(t *testing.T, records ...record.Metadata) *meta.Image {
	t.Helper()
	encoded := meta.BootstrapRecords(meta.DefaultFeatures(meta.LatestMetadataVersion))
	for _, r := range records {
		encoded = append(encoded, record.AppendMetadata(nil, r, r.Latest()))
	}
	img, _, err := meta.Empty().Apply(0, 1, 0, encoded)
	if err == nil {
		img, _, err = meta.Empty().FromSnapshot(img.Offset, 1, 0, img.Snapshot())
	}
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func TestCheckController(t *testing.T) {
	for _, r := range []record.Metadata{
		&record.FeatureLevel{Name: meta.FeatureMetadata, Level: meta.LatestMetadataVersion + 1},
		&record.FeatureLevel{Name: meta.FeatureMetadata, Level: meta.MinMetadataVersion - 1},
		&record.FeatureLevel{Name: "future.version", Level: 1},
		&record.ZkMigrationState{State: 2},
		&record.RegisterBroker{BrokerID: 1, Migrating: true},
	} {
		if err := imageAfterSnapshot(t, r).CheckController(1); !errors.Is(err, meta.ErrUnsupported) {
			t.Errorf("%+v gave %v", r, err)
		}
	}
	img := imageAfterSnapshot(t, &record.ZkMigrationState{State: 1},
		&record.RegisterBroker{BrokerID: 1, Migrating: true}, &record.RegisterBroker{BrokerID: 1})
	if err := img.CheckController(1); err != nil {
		t.Errorf("with all brokers in KRaft mode: %v", err)
	}
	if err := img.CheckController(2); !errors.Is(err, meta.ErrUnsupported) {
		t.Errorf("kraft.version 2 gave %v", err)
	}
}

func TestBootstrap_RefusesAnUnsupportedVersion(t *testing.T) {
	p := meta.Planner{Image: meta.Empty(), Rules: &meta.Rules{}}
	_, err := p.Bootstrap(meta.BootstrapRecords(meta.DefaultFeatures(meta.LatestMetadataVersion + 1)))
	if !errors.Is(err, meta.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
}

func TestRaiseLeaderEpoch(t *testing.T) {
	id, replicas := meta.UUID{9}, []meta.NodeID{1, 2}
	p := meta.Planner{Rules: &meta.Rules{}, Image: imageAfterSnapshot(t, &record.Topic{Name: "t", TopicID: id},
		&record.Partition{TopicID: id, Replicas: replicas, ISR: replicas, Leader: 2, LeaderEpoch: 3})}
	for _, c := range []struct {
		replica  meta.NodeID
		logEpoch int32
		want     kerr.Code
	}{{1, 3, kerr.None}, {7, 9, kerr.None}, {1, math.MaxInt32 - 5, kerr.InvalidRequest}} {
		if recs, code := p.RaiseLeaderEpoch(c.replica, id, 0, c.logEpoch); len(recs) > 0 || code != c.want {
			t.Errorf("%+v gave %d records and %v", c, len(recs), code)
		}
	}
	recs, _ := p.RaiseLeaderEpoch(1, id, 0, 9)
	img, _, err := p.Image.Apply(p.Image.Offset+1, 1, 0, recs)
	if err != nil {
		t.Fatal(err)
	}
	got := img.Topic("t").Partition(0)
	if got.LeaderEpoch != 1009 || got.PartitionEpoch != 1 || got.Leader != 2 || len(got.ISR) != 2 {
		t.Errorf("got %+v", got)
	}
}

// Apache finishes a migration without unregistering a broker that was retired while in ZooKeeper mode.
func TestCheckController_AfterAFinishedMigration(t *testing.T) {
	img := imageAfterSnapshot(t, &record.ZkMigrationState{State: 1},
		&record.RegisterBroker{BrokerID: 7, Migrating: true, Fenced: true}, &record.ZkMigrationState{State: 3})
	if err := img.CheckController(1); err != nil {
		t.Error(err)
	}
}
