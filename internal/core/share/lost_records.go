package share

import "math"

// A power cut or an unclean election can take records that a group has acknowledged, and new records then
// reuse their offsets. Leader epochs reveal that, as they do to a consumer (KIP-320). If a state covers only
// records up to epoch e, then whatever it says about the offsets of later epochs is about lost records.
//
// An administrator can reset a group to any offset, whatever epoch is stored. So a state counts as
// WithinLeaderEpoch only once the leader of that epoch has read it, and had all of its offsets.

// LeaderLog describes the log of the partition that a group consumes.
type LeaderLog struct {
	End    int64
	Epochs []EpochStart // in ascending order; the oldest may be left out
}

// EpochStart is the first offset of a leader epoch.
type EpochStart struct {
	Epoch int32
	Start int64
}

// Values returns the end, followed by each epoch and its start.
func (l *LeaderLog) Values() []int64 {
	values := []int64{l.End}
	for _, e := range l.Epochs {
		values = append(values, int64(e.Epoch), e.Start)
	}
	return values
}

// ParseLeaderLog is the inverse of Values. It returns nil if the list is empty or malformed.
func ParseLeaderLog(values []int64) *LeaderLog {
	if len(values)%2 == 0 {
		return nil
	}
	l := &LeaderLog{End: values[0]}
	for i := 1; i < len(values); i += 2 {
		epoch, start := values[i], values[i+1]
		if epoch < 0 || epoch > math.MaxInt32 || start < 0 {
			return nil
		}
		l.Epochs = append(l.Epochs, EpochStart{int32(epoch), start})
	}
	return l
}

// Rewind reports that the end of a share partition was moved back, because its records were lost.
type Rewind struct {
	Key
	From, To int64
}

// end returns the offset after the last one that the state covers.
func (s *partitionState) end() int64 {
	end := s.StartOffset
	for _, b := range s.Batches {
		end = max(end, b.Last+1)
	}
	return end
}

// firstLostOffset returns the offset from which the state describes records that the log has lost.
func (s *partitionState) firstLostOffset(log *LeaderLog) (offset int64, lost bool) {
	if log == nil || !s.WithinLeaderEpoch {
		return 0, false
	}
	for _, e := range log.Epochs {
		if e.Epoch > s.LeaderEpoch {
			return e.Start, e.Start < s.end()
		}
	}
	return 0, false
}

// truncated returns a copy of the state without the offsets from end on.
func (s *partitionState) truncated(end int64) *partitionState {
	next := *s
	next.StartOffset, next.Batches = min(s.StartOffset, end), nil
	var complete int64
	for _, b := range s.Batches {
		if b.First >= end {
			continue
		}
		b.Last = min(b.Last, end-1)
		next.Batches = append(next.Batches, b)
		if isTerminal(b.State) {
			complete += b.Last - b.First + 1
		}
	}
	next.DeliveryComplete = int32(min(complete, math.MaxInt32))
	return &next
}
