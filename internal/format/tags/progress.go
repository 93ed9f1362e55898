package tags

import "encoding/binary"

// Progress is the answer in CompactionProgress. The list holds its fields in this order, with the topic's id
// as two big-endian numbers.
type Progress struct {
	Cleaned  int64 // the offset below which the replica's log is compacted
	TopicID  [16]byte
	Replicas []int32 // the partition's assignment, as the replica knows it
}

// SetProgress stores p under CompactionProgress.
func SetProgress(tags Fields, p Progress) {
	values := []int64{
		p.Cleaned, int64(binary.BigEndian.Uint64(p.TopicID[:8])), int64(binary.BigEndian.Uint64(p.TopicID[8:])),
	}
	for _, id := range p.Replicas {
		values = append(values, int64(id))
	}
	Set(tags, CompactionProgress, values)
}

// GetProgress returns what SetProgress stored. A list that is too short counts as absent.
func GetProgress(tags Fields) (p Progress, ok bool) {
	values, _ := Get(tags, CompactionProgress)
	if len(values) < 3 {
		return p, false
	}
	p.Cleaned = values[0]
	binary.BigEndian.PutUint64(p.TopicID[:8], uint64(values[1]))
	binary.BigEndian.PutUint64(p.TopicID[8:], uint64(values[2]))
	for _, id := range values[3:] {
		p.Replicas = append(p.Replicas, int32(id))
	}
	return p, true
}
