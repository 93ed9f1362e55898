package logdirs

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	assignmentInterval       = 10 * time.Second // between comparisons of all assignments with the metadata
	maxAssignmentsPerRequest = 2000             // partitions in one request
)

// ReportAssignments tells the controller which directory holds each replica, for the replicas for which the
// metadata names a different directory (KIP-858).
func (s *Set) ReportAssignments() {
	if !s.cfg.Image().RecordsDirectories() {
		return
	}
	var parts []*partition.Partition
	for p := range s.cfg.Table().Partitions() {
		if len(parts) < maxAssignmentsPerRequest && !s.isAssignmentCurrent(p) {
			parts = append(parts, p)
		}
	}
	s.assignmentsPending.Store(len(parts) > 0)
	s.sendAssignments(parts)
}

// ScheduleAssignmentReport makes the next health check call ReportAssignments.
func (s *Set) ScheduleAssignmentReport() { s.assignmentsPending.Store(true) }

// shouldReportLost reports whether this broker's replica of p is damaged or cannot be written, and another
// replica can lead the partition. (A replica of a tiered topic on a broker without tiered storage counts as
// damaged.) The replica is then reported with the directory id DirLost, which makes the controller exclude
// this one replica from the ISR and from elections, and not the broker's other replicas. The replica's log is
// kept, and the replica is reported as usable again if the partition has no leader.
//
// A follower that cannot write is not newly reported as lost, because its leader removes it from the ISR
// anyway. Only the leader gives up its role, and only if another replica is in the ISR. So one replica
// remains to serve reads even if all disks fill up at once. The exception to both rules is a full
// follower that is still eligible; see replica.YieldsElections.
//
// A replica without a log serves nothing, so it is reported as lost in any role, unless the controller knows
// that the replica is offline. Otherwise the replica could win an unclean election, or prevent such an
// election by remaining the leader. A replica without a log is not reported as lost in two cases:
//   - Its move to another directory was interrupted, and no other replica is in the ISR or the ELR. The
//     report would overwrite the assigned directory in the metadata, which a later start needs.
//   - The broker has no online directory. The broker is fenced anyway, and its next start would mistake a
//     log that was never created for a lost log.
func (s *Set) shouldReportLost(p *partition.Partition) bool {
	damaged := p.HasLocalDamage() || p.UnfitForRole() || p.Config().Tiering.Unavailable
	if d := DirOf(p); d != nil && !d.Degraded() && !damaged {
		return false
	}
	r, isrMemberBehind := p.Roles.CurrentAndISRMemberBehind()
	// A replica may have been elected but be unable to take the new role yet, because an append is blocked. It
	// then counts as the leader here.
	if next := p.Roles.Deferred(); next != nil && next.Leading {
		r = next
	}
	if p.Log() == nil {
		isOther := func(id meta.NodeID) bool { return id != s.cfg.NodeID }
		if _, moveInterrupted := s.interruptedMoves.Load(p); moveInterrupted &&
			!slices.ContainsFunc(slices.Concat(r.ISR, r.ELR), isOther) {
			return false
		}
		return len(r.Replicas) > 1 && len(s.onlineDirs()) > 0 && r.DirOnline(s.cfg.Image().Broker(s.cfg.NodeID))
	}
	if r.Leader != s.cfg.NodeID {
		return s.shouldReportFollowerLost(p, r, damaged)
	}
	// An undamaged leader keeps its role while some follower in the ISR has run out of disk space and has not
	// caught up since. If that follower became the leader, records that were acknowledged with acks=1 would be
	// truncated.
	if !damaged && isrMemberBehind {
		return false
	}
	// A log that uses the reserve can be written on a full disk, but not with a smaller ISR.
	if !damaged && p.Config().Log.UsesReserve && p.AtMinISR() && !DirOf(p).Stalled() {
		return false
	}
	for i, id := range r.Replicas {
		if id != s.cfg.NodeID && r.InISR(id) && i < len(r.Dirs) && r.Dirs[i] != meta.DirLost {
			return true
		}
	}
	return false
}

// shouldReportFollowerLost is shouldReportLost for a replica that has a log, does not lead, and is damaged or
// cannot be written.
func (s *Set) shouldReportFollowerLost(p *partition.Partition, r *partition.Role, damaged bool) bool {
	assigned, _ := s.assignedDirID(p)
	reported := assigned == meta.DirLost
	full := DirOf(p).checksUntilNotFull.Load() > 0
	yields := full && replica.YieldsElections(r.Partition, s.cfg.NodeID, p.Config().AllowUnclean)
	switch {
	case r.Leader == meta.NoNode:
		return reported && yields
	case yields && !damaged:
		// It first joins the ISR to commit what it has, because retention stops at the high watermark.
		return p.LEO() <= p.HW()
	}
	return reported || damaged
}

// sendAssignments sends AssignReplicasToDirs. It does nothing until the metadata contains the registration
// that this broker made after its start. RenameStrays is called at that point, and reports the assignments
// that were skipped.
func (s *Set) sendAssignments(parts []*partition.Partition) {
	img := s.cfg.Image()
	self := img.Broker(s.cfg.NodeID)
	if !s.metadataCurrent.Load() || len(parts) == 0 || self == nil || !img.RecordsDirectories() {
		return
	}
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = int32(s.cfg.NodeID), self.Epoch
	for _, p := range parts {
		if id := s.dirIDToReport(p); id != (meta.UUID{}) {
			addAssignment(req, p, id)
		}
	}
	s.cfg.ToController(req, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.AssignReplicasToDirsResponse); ok && r.ErrorCode != 0 {
			s.log.Warn("the controller rejected the assignment of partitions to log directories", "code", r.ErrorCode)
		}
	})
}

// dirIDToReport returns the directory id to report for p, or zero if there is none. During a move, the
// destination is reported as soon as the future log has caught up, and before the future log replaces the
// log. The log is thus never moved to a directory that the metadata does not name.
func (s *Set) dirIDToReport(p *partition.Partition) meta.UUID {
	switch m := s.moves.lookup(p); {
	case m != nil && m.caughtUp.Load():
		return m.to.id
	case s.shouldReportLost(p):
		return meta.DirLost
	case p.Log() == nil:
		return meta.UUID{}
	}
	return DirOf(p).id
}

// assignedDirID returns the directory that the metadata names for this broker's replica. ok is false if the
// metadata records no directories.
func (s *Set) assignedDirID(p *partition.Partition) (id meta.UUID, ok bool) {
	r := p.Role()
	if i := slices.Index(r.Replicas, s.cfg.NodeID); i >= 0 && i < len(r.Dirs) {
		return r.Dirs[i], true
	}
	return id, false
}

// isAssignmentCurrent reports whether the controller needs no report about p. On a broker with a single
// directory, an unassigned replica is implicitly in that directory.
func (s *Set) isAssignmentCurrent(p *partition.Partition) bool {
	id, ok := s.assignedDirID(p)
	actual := s.dirIDToReport(p)
	implied := len(s.dirs)+len(s.cfg.UnidentifiedDirs) == 1 && actual != meta.DirLost &&
		(id == meta.DirUnassigned || id == meta.DirMigrating)
	return !ok || id == actual || actual == meta.UUID{} || implied
}

func addAssignment(req *kmsg.AssignReplicasToDirsRequest, p *partition.Partition, id meta.UUID) {
	dirIndex := -1
	for i := range req.Directories {
		if req.Directories[i].ID == id {
			dirIndex = i
		}
	}
	if dirIndex < 0 {
		d := kmsg.NewAssignReplicasToDirsRequestDirectory()
		d.ID = id
		req.Directories = append(req.Directories, d)
		dirIndex = len(req.Directories) - 1
	}
	d := &req.Directories[dirIndex]
	part := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
	part.Partition = p.Number()
	if n := len(d.Topics); n == 0 || d.Topics[n-1].TopicID != p.ID() {
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		t.TopicID = p.ID()
		d.Topics = append(d.Topics, t)
	}
	t := &d.Topics[len(d.Topics)-1]
	t.Partitions = append(t.Partitions, part)
}
