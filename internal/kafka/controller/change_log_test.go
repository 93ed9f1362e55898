package controller

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

func TestLosingALeaderWarnsUnlessItHasRestartedCleanly(t *testing.T) {
	imageAt := func(brokerEpoch int64) *meta.Image {
		registration := record.AppendMetadata(nil, &record.RegisterBroker{BrokerID: 1, BrokerEpoch: brokerEpoch}, 0)
		img, _, err := meta.Empty().Apply(0, 1, 0, [][]byte{registration})
		if err != nil {
			t.Fatal(err)
		}
		return img
	}
	replicas := []meta.NodeID{1, 2}
	led := &meta.Partition{Leader: 1, Replicas: replicas, ISR: replicas[:1]}
	for name, c := range map[string]struct {
		brokerEpoch int64
		eligible    []meta.NodeID
		want        string
	}{
		"fenced":          {5, replicas[:1], "level=WARN"},
		"unclean restart": {6, nil, "level=WARN"},
		"clean restart":   {6, replicas[:1], "level=INFO"},
	} {
		var out strings.Builder
		changes := changeLog{
			log: slog.New(slog.NewTextHandler(&out, nil)), before: imageAt(5), after: imageAt(c.brokerEpoch),
			partitionLines: map[slog.Level]int{},
		}
		leaderless := &meta.Partition{Leader: meta.NoNode, Replicas: replicas, ELR: c.eligible}
		changes.logTopic(&meta.Topic{Partitions: []*meta.Partition{led}}, &meta.Topic{Partitions: []*meta.Partition{leaderless}})
		if !strings.Contains(out.String(), c.want+` msg="partition has no leader`) {
			t.Errorf("%s: logTopic() wrote %s; want \"partition has no leader\" with %s", name, &out, c.want)
		}
	}
}
