package logdirs

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/server/partition"
)

const (
	firstAssignmentDelay = 500 * time.Millisecond // soon after the registration
	assignmentInterval   = 10 * time.Second
	maxAssignments       = 2000 // partitions in one request
)

// warnOfUnregisteredDirs compares the directories with those of the last registration. Metadata locates
// partitions by directory.id, so a changed id hides them.
func (s *Set) warnOfUnregisteredDirs() {
	self := s.cfg.Image().Broker(s.cfg.NodeID)
	if self == nil || len(self.LogDirs) == 0 {
		return
	}
	for _, d := range s.online() {
		if !slices.Contains(self.LogDirs, d.id) && len(d.disk.Logs()) > 0 {
			s.log.Warn("a log directory that isn't new has a directory.id that this node never registered: was "+
				"its meta.properties changed, or the folder copied from elsewhere?", "file",
				filepath.Join(d.path, "meta.properties"), "directory.id", d.id.String())
		}
	}
}

// ReportAssignments tells the controller of the partitions that are not where its metadata says (KIP-858).
// With one directory it knows already.
func (s *Set) ReportAssignments() {
	if len(s.dirs) < 2 {
		return
	}
	var parts []*partition.Partition
	s.each(func(p *partition.Partition) {
		if len(parts) < maxAssignments && !p.Offline() && !s.assignmentCurrent(p) {
			parts = append(parts, p)
		}
	})
	s.sendAssignments(parts)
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

// actualDirID is the directory to report. A copy that has caught up is reported before it replaces the log,
// so that the log is never in a directory that the metadata does not name.
func (s *Set) actualDirID(p *partition.Partition) meta.UUID {
	if m := s.moves.of(p); m != nil && m.caughtUp.Load() {
		return m.to.id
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
	return !ok || id == s.actualDirID(p)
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
