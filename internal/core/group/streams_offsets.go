package group

import (
	"github.com/kalda/kalda/internal/core/streams"
	"github.com/kalda/kalda/internal/format/kerr"
)

// checkStreamsCommit checks the member epoch of a commit. An epoch older than the member's is accepted if,
// for each partition, the active task that reads it was assigned to the member in that epoch or before.
func (c *Core) checkStreamsCommit(s *streamsGroup, in *Commit) kerr.Code {
	m := s.member(in.Member)
	switch {
	case in.Generation < 0 && s.members.Len() == 0:
		return kerr.None // The client is an administrator.
	case m == nil:
		return kerr.UnknownMemberID
	case !in.SupportsMemberEpochs:
		return kerr.UnsupportedVersion // The request cannot be answered with STALE_MEMBER_EPOCH.
	case in.Generation == m.epoch:
		return kerr.None
	case in.Generation > m.epoch || s.topology == nil:
		return kerr.StaleMemberEpoch
	}
	for i := range in.Offsets {
		o := &in.Offsets[i]
		subtopology, read := s.topology.Reader(o.Topic)
		task := streams.Task{Subtopology: subtopology, Partition: o.Partition}
		r := streams.Replica{Role: streams.Active, Task: task}
		held := read && (m.assigned.Has(r) || m.revoking.Has(r)) && m.assignedInEpoch[r.Task] <= in.Generation
		if !held && !c.metadataTooLarge(in, o.Metadata) {
			return kerr.StaleMemberEpoch
		}
	}
	return kerr.None
}

func (s *streamsGroup) checkFetch(in *Fetch) kerr.Code {
	m := s.member(in.Member)
	switch {
	case in.Member == "" && !in.HasEmptyMemberID && in.MemberEpoch < 0:
		return kerr.None
	case m == nil:
		return kerr.UnknownMemberID
	case in.MemberEpoch != m.epoch:
		return kerr.StaleMemberEpoch
	}
	return kerr.None
}
