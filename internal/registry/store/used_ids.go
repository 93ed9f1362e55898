package store

import (
	"context"
	"encoding/binary"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/peer/request"
)

// sampledOffsets is how far before a partition's end its sample begins. The last offsets may hold markers.
const sampledOffsets = 16

// FindUsedID returns a schema id that a record in the cluster seems to carry, or 0. It samples the newest
// records of one partition of each topic, for at most searchTimeout, and passes over what it cannot read.
// Other binary data can look like an id, so the result must never cause a refusal.
func (s *Store) FindUsedID(ctx context.Context) int32 {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	for topic := range s.cfg.Image().Topics() {
		if strings.HasPrefix(topic.Name, "_") { // Internal records begin with a version, such as 0.
			continue
		}
		id, sampled := int32(0), false
		for i := 0; i < len(topic.Partitions) && !sampled && ctx.Err() == nil; i++ {
			leader := topic.Partitions[i].Leader
			if leader < 0 {
				continue
			}
			from := request.Leader(s.writes.Broker(leader), topic.Name, int32(i))
			_ = scanNewest(ctx, from, func(_ batch.Offset, r *batch.Record) error {
				id, sampled = max(id, carriedID(r.Key), carriedID(r.Value)), true
				return nil
			})
		}
		if id > 0 {
			s.log.Warn("_schemas is empty, but records seem to carry schema ids, so new ids begin far above",
				"topic", topic.Name, "id", id)
			return id
		}
	}
	return 0
}

func scanNewest(ctx context.Context, leader request.Replica, visit request.Visitor) error {
	end, err := leader.Offset(ctx, request.Latest)
	if err != nil || end == 0 {
		return err
	}
	start, err := leader.Offset(ctx, request.Earliest)
	if err != nil || start >= end {
		return err
	}
	_, err = leader.Read(ctx, max(start, end-sampledOffsets), visit)
	return err
}

// carriedID returns the id with which a serializer has begun a key or value, or 0. It follows a zero byte.
func carriedID(data []byte) int32 {
	if len(data) < 5 || data[0] != 0 {
		return 0
	}
	return int32(binary.BigEndian.Uint32(data[1:]))
}
