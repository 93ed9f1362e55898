package logdirs

import (
	"math"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/partition"
)

func TestCompactedOffsetOfAReplica(t *testing.T) {
	const inSync, outOfSync, logEnd = 2, 3, 90
	topic := meta.UUID{7}
	role := &partition.Role{Partition: &meta.Partition{Replicas: []meta.NodeID{1, 2, 3}, ISR: []meta.NodeID{1, 2}}}
	report := func(id meta.UUID, replicas ...int32) *tags.Progress {
		return &tags.Progress{Cleaned: 40, TopicID: id, Replicas: replicas}
	}
	for name, tc := range map[string]struct {
		replica meta.NodeID
		code    kerr.Code
		report  *tags.Progress
		want    batch.Offset
	}{
		"reported":                        {outOfSync, kerr.None, report(topic, 1, 2, 3), 40},
		"an older topic of the same name": {inSync, kerr.None, report(meta.UUID{8}, 1, 2, 3), -1},
		"an additional replica":           {inSync, kerr.None, report(topic, 1, 2, 3, 4), -1},
		"failed disk":                     {inSync, kerr.KafkaStorageError, nil, -1},
		"Apache, in sync":                 {inSync, kerr.None, nil, logEnd},
		"Apache, out of sync":             {outOfSync, kerr.None, nil, -1},
		"denied, in sync":                 {inSync, kerr.TopicAuthorizationFailed, nil, math.MaxInt64},
		"denied, out of sync":             {outOfSync, kerr.TopicAuthorizationFailed, nil, -1},
	} {
		answer := &listedOffset{ErrorCode: int16(tc.code), Offset: logEnd}
		if tc.report != nil {
			tags.SetProgress(&answer.UnknownTags, *tc.report)
		}
		if got, err := compactedOffset(answer, tc.replica, topic, role); got != tc.want || (err != nil) != (got < 0) {
			t.Errorf("%s: %d, %v; want %d", name, got, err, tc.want)
		}
	}
}
