package tags

import "github.com/kalda/kalda/internal/format/kerr"

// A conditional append is a Produce request with these acks, one of these versions and no transactional id. A
// broker that does not know it appends nothing, and answers INVALID_REQUIRED_ACKS.
const (
	ConditionalAcks       = 0x4b01
	MinConditionalVersion = 9  // the first with tagged fields
	MaxConditionalVersion = 12 // the last with the names of topics
)

// These bounds follow from the 32-bit offsets in a segment's indexes.
const (
	// MaxBatchSpan is the most offsets that one batch covers. A replica writes the batches that begin within
	// 2^30 offsets to one segment.
	MaxBatchSpan = 1 << 30
	// MaxAppendSpan is the most offsets that one append covers, so that it starts at most 32 such segments.
	MaxAppendSpan = 1 << 36
)

// SetExpectedMirror makes a topic of a request fail unless it has this setting.
func SetExpectedMirror(tags Fields, s MirrorSetting) { tags.Set(ExpectedMirror, []byte(s.String())) }

// GetExpectedMirror returns what SetExpectedMirror stored, or else the setting of an ordinary topic.
func GetExpectedMirror(tags Fields) (s MirrorSetting) {
	if value, ok := Lookup(tags, ExpectedMirror); ok {
		s = ParseMirror(string(value))
	}
	return s
}

// Unchecked is the End or LeaderEpoch of a Condition that does not compare it.
const Unchecked = -1

// Condition is what a request expects of a partition.
type Condition struct {
	// End is the log end. With Unchecked, the request is a probe: it changes nothing, and fits any state of a
	// mirror.
	End         int64
	LeaderEpoch int64
	LogStart    int64 // the source's, for a mirror to adopt
}

// Set stores the condition.
func (c Condition) Set(tags Fields) {
	Set(tags, AppendCondition, []int64{c.End, c.LeaderEpoch, c.LogStart})
}

// GetCondition reads what Condition.Set stored. It refuses further fields, which would be conditions too.
func GetCondition(tags Fields) (c Condition, ok bool) {
	if values, _ := Get(tags, AppendCondition); len(values) == 3 {
		return Condition{End: values[0], LeaderEpoch: values[1], LogStart: values[2]}, true
	}
	return c, false
}

// PartitionStatus describes a partition after a conditional append, whether or not the condition held.
type PartitionStatus struct {
	State                        MirrorState
	OtherSource                  bool // than the request named
	LogStart, End, HighWatermark int64
	OpenTransactions             int
}

// Set stores the status.
func (s PartitionStatus) Set(tags Fields) {
	var other int64
	if s.OtherSource {
		other = 1
	}
	values := []int64{int64(s.State), other, s.LogStart, s.End, s.HighWatermark, int64(s.OpenTransactions)}
	Set(tags, AppendStatus, values)
}

// GetPartitionStatus reads what PartitionStatus.Set stored.
func GetPartitionStatus(tags Fields) (s PartitionStatus, ok bool) {
	values, _ := Get(tags, AppendStatus)
	if len(values) < 6 {
		return s, false
	}
	return PartitionStatus{
		State: MirrorState(min(uint64(values[0]), uint64(MirrorInvalid))), OtherSource: values[1] != 0,
		LogStart: values[2], End: values[3], HighWatermark: values[4], OpenTransactions: int(values[5]),
	}, true
}

// SetMirrorAccess answers a request without topics: code says whether its sender may write to mirrors.
func SetMirrorAccess(tags Fields, code kerr.Code) {
	Set(tags, MirrorAccess, []int64{int64(code)})
}

// GetMirrorAccess reads what SetMirrorAccess stored. ok is false if the broker does not know the conditional
// append.
func GetMirrorAccess(tags Fields) (code kerr.Code, ok bool) {
	if values, _ := Get(tags, MirrorAccess); len(values) > 0 {
		return kerr.Code(values[0]), true
	}
	return code, false
}
