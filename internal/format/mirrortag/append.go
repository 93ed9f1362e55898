package mirrortag

import (
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/montag"
)

// A conditional append is a Produce request with these acks, one of these versions and no transactional id. A
// broker that does not know it appends nothing, and answers INVALID_REQUIRED_ACKS.
const (
	Acks       = 0x4b01
	MinVersion = 9  // the first with tagged fields
	MaxVersion = 12 // the last with the names of topics
)

// These bounds follow from the 32-bit offsets in a segment's indexes.
const (
	// MaxBatchSpan is the most offsets that one batch covers. A replica writes the batches that begin within
	// 2^30 offsets to one segment.
	MaxBatchSpan = 1 << 30
	// MaxAppendSpan is the most offsets that one append covers, so that it starts at most 32 such segments.
	MaxAppendSpan = 1 << 36
)

// SetExpected makes a topic of a request fail unless it has this setting.
func SetExpected(tags montag.Tags, s Setting) { tags.Set(montag.MirrorSetting, []byte(s.String())) }

// Expected returns what SetExpected stored, or else the setting of an ordinary topic.
func Expected(tags montag.Tags) (s Setting) {
	if value, ok := montag.Lookup(tags, montag.MirrorSetting); ok {
		s = Parse(string(value))
	}
	return s
}

// Any is the End or LeaderEpoch of a Condition that does not compare it.
const Any = -1

// Condition is what a request expects of a partition.
type Condition struct {
	// End is the log end. With Any, the request is a probe: it changes nothing, and fits any state of a mirror.
	End         int64
	LeaderEpoch int64
	LogStart    int64 // the source's, for a mirror to adopt
}

// Set stores the condition.
func (c Condition) Set(tags montag.Tags) {
	montag.Set(tags, montag.AppendCondition, []int64{c.End, c.LeaderEpoch, c.LogStart})
}

// GetCondition reads what Condition.Set stored. It refuses further fields, which would be conditions too.
func GetCondition(tags montag.Tags) (c Condition, ok bool) {
	if values, _ := montag.Get(tags, montag.AppendCondition); len(values) == 3 {
		return Condition{End: values[0], LeaderEpoch: values[1], LogStart: values[2]}, true
	}
	return c, false
}

// Status describes a partition after a conditional append, whether or not the condition held.
type Status struct {
	State                        State
	OtherSource                  bool // than the request named
	LogStart, End, HighWatermark int64
	OpenTransactions             int
}

// Set stores the status.
func (s Status) Set(tags montag.Tags) {
	var other int64
	if s.OtherSource {
		other = 1
	}
	values := []int64{int64(s.State), other, s.LogStart, s.End, s.HighWatermark, int64(s.OpenTransactions)}
	montag.Set(tags, montag.AppendStatus, values)
}

// GetStatus reads what Status.Set stored.
func GetStatus(tags montag.Tags) (s Status, ok bool) {
	values, _ := montag.Get(tags, montag.AppendStatus)
	if len(values) < 6 {
		return s, false
	}
	return Status{
		State: State(min(uint64(values[0]), uint64(Invalid))), OtherSource: values[1] != 0,
		LogStart: values[2], End: values[3], HighWatermark: values[4], OpenTransactions: int(values[5]),
	}, true
}

// SetAccess answers a request without topics: code says whether its sender may write to mirrors.
func SetAccess(tags montag.Tags, code kerr.Code) {
	montag.Set(tags, montag.MirrorAccess, []int64{int64(code)})
}

// GetAccess reads what SetAccess stored. ok is false if the broker does not know the conditional append.
func GetAccess(tags montag.Tags) (code kerr.Code, ok bool) {
	if values, _ := montag.Get(tags, montag.MirrorAccess); len(values) > 0 {
		return kerr.Code(values[0]), true
	}
	return code, false
}
