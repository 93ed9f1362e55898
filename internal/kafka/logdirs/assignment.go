package logdirs

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	assignmentInterval = 10 * time.Second
	maxAssignments     = 2000 // partitions in one request
)

// ReportAssignments tells the controller of the partitions that are not where its metadata says (KIP-858).
func (s *Set) ReportAssignments() {
	if !s.cfg.Image().Directories() {
		return
	}
	var parts []*partition.Partition
	for p := range s.cfg.Table().Partitions() {
		if len(parts) < maxAssignments && !s.assignmentCurrent(p) {
			parts = append(parts, p)
		}
	}
	s.assignmentsPending.Store(len(parts) > 0)
	s.sendAssignments(parts)
}

// ScheduleAssignments has the next health check call ReportAssignments.
func (s *Set) ScheduleAssignments() { s.assignmentsPending.Store(true) }

// shouldHandOver reports whether p is damaged or cannot be written here, and another replica can lead it. It
// is then reported as lying in a lost directory, which makes the controller take this replica alone out of
// the ISR and of elections. Its log stays, and it is reported as usable again if the partition has no leader.
//
// A follower that cannot write does not start this, since its leader removes it from the ISR. So one
// replica remains to serve reads even if all disks fill up at once.
//
// A replica without a log serves nothing, so it is reported in any role, unless the controller knows that it
// is offline. Otherwise it could win an unclean election, or prevent one by remaining the leader.
// The exception is the last candidate after an interrupted move: a later start needs the assigned directory.
// Nor does a broker without any directory report it. That broker is fenced, and its next start would take a
// log that was never created for a lost one.
func (s *Set) shouldHandOver(p *partition.Partition) bool {
	damaged := p.HasLocalDamage() || p.Config().Tiering.Unavailable
	if d := DirOf(p); d != nil && !d.Degraded() && !damaged {
		return false
	}
	r, memberBehind := p.RoleAndMemberBehind()
	if next := p.DeferredRole(); next != nil && next.Leading { // It was elected while its append hangs.
		r = next
	}
	if p.Log() == nil {
		isOther := func(id meta.NodeID) bool { return id != s.cfg.NodeID }
		if _, moved := s.interruptedMoves.Load(p); moved &&
			!slices.ContainsFunc(slices.Concat(r.ISR, r.ELR), isOther) {
			return false
		}
		return len(r.Replicas) > 1 && len(s.online()) > 0 && r.DirOnline(s.cfg.Image().Broker(s.cfg.NodeID))
	}
	if r.Leader != s.cfg.NodeID {
		assigned, _ := s.assignedDirID(p)
		return (damaged || assigned == meta.DirLost) && r.Leader != meta.NoNode
	}
	if !damaged && memberBehind {
		return false
	}
	for i, id := range r.Replicas {
		if id != s.cfg.NodeID && r.InISR(id) && i < len(r.Dirs) && r.Dirs[i] != meta.DirLost {
			return true
		}
	}
	return false
}

// sendAssignments sends AssignReplicasToDirs. It does nothing before the metadata has this run's
// registration; SetStraysAside catches up then.
func (s *Set) sendAssignments(parts []*partition.Partition) {
	img := s.cfg.Image()
	self := img.Broker(s.cfg.NodeID)
	if !s.caughtUp.Load() || len(parts) == 0 || self == nil || !img.Directories() {
		return
	}
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = int32(s.cfg.NodeID), self.Epoch
	for _, p := range parts {
		if id := s.actualDirID(p); id != (meta.UUID{}) {
			addAssignment(req, p, id)
		}
	}
	s.cfg.ToController(req, func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.AssignReplicasToDirsResponse); ok && r.ErrorCode != 0 {
			s.log.Warn("the controller rejected the partitions' directories", "code", r.ErrorCode)
		}
	})
}

// actualDirID is the directory to report, or zero for none. A copy that has caught up is reported before it
// replaces the log, so that the log is never in a directory that the metadata does not name.
func (s *Set) actualDirID(p *partition.Partition) meta.UUID {
	switch m := s.moves.of(p); {
	case m != nil && m.caughtUp.Load():
		return m.to.id
	case s.shouldHandOver(p):
		return meta.DirLost
	case p.Log() == nil:
		return meta.UUID{}
	}
	return DirOf(p).id
}

// assignedDirID is where the metadata places this broker's replica. ok is false if it records no directories.
func (s *Set) assignedDirID(p *partition.Partition) (id meta.UUID, ok bool) {
	r := p.Role()
	if i := slices.Index(r.Replicas, s.cfg.NodeID); i >= 0 && i < len(r.Dirs) {
		return r.Dirs[i], true
	}
	return id, false
}

func (s *Set) assignmentCurrent(p *partition.Partition) bool {
	id, ok := s.assignedDirID(p)
	actual := s.actualDirID(p)
	implied := len(s.dirs)+len(s.cfg.Unidentified) == 1 && actual != meta.DirLost &&
		(id == meta.DirUnassigned || id == meta.DirMigrating)
	return !ok || id == actual || actual == meta.UUID{} || implied
}

func addAssignment(req *kmsg.AssignReplicasToDirsRequest, p *partition.Partition, id meta.UUID) {
	at := -1
	for i := range req.Directories {
		if req.Directories[i].ID == id {
			at = i
		}
	}
	if at < 0 {
		d := kmsg.NewAssignReplicasToDirsRequestDirectory()
		d.ID = id
		req.Directories = append(req.Directories, d)
		at = len(req.Directories) - 1
	}
	d := &req.Directories[at]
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
