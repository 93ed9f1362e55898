package remotelog

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// PrefixOf implements partition.RemoteTier.
func (t *Tier) PrefixOf(
	p *partition.Partition, leader meta.NodeID, leaderEpoch int32,
) (batch.Offset, *seglog.RemotePrefix, error) {
	r := t.replicaOf(p)
	client := t.replicaClient(r.id, leader, leaderEpoch, int32(t.self))
	localStart, err := client.Offset(t.ctx, partition.EarliestLocal)
	if err != nil {
		return 0, nil, err
	}
	logStart, err := client.Offset(t.ctx, partition.Earliest)
	if err != nil || logStart >= localStart {
		return logStart, nil, err
	}
	segment, err := t.findRestorePoint(r, client, localStart)
	if err != nil {
		return 0, nil, err
	}
	prefix, err := t.readPrefix(&segment.Segment, logStart)
	return segment.End, prefix, err
}
