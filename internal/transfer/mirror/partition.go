package mirror

import (
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/transfer/destination"
)

// topic is a selected topic. The copier's mutex guards it, but Name and ID never change.
type topic struct {
	destination.Mirror
	state      string       // StateMirroring and so on
	partitions []*partition // of a copier's topic, only while it is mirroring

	settings  mirror.Settings // the source's, as they were last applied
	ensuredAt time.Time       // when that was, or when it was refused; zero if it is due
	absences  int             // how often in a row the source has not shown it
	refusal   *mirror.Stop    // why it is StateRefused
	err       error           // why the destination does not follow the source's settings or partitions
	groupsAt  time.Time       // when the groups were last copied
	lastRun   time.Time       // the last heartbeat before this process took the topic up

	wanted   int32            // the source's partitions, once the copy should have had them
	original *mirror.Original // of a promoted topic, while the source shows it
}

// partition is stopped if it has a stop, copying if it is assigned, and else waiting to be resumed.
type partition struct {
	destination.Target
	topic *topic

	assigned    bool
	assignments int  // counts them, so that the outcome of an earlier one is ignored
	confirmed   bool // This process has seen that the source continues the copy.
	err         error
	resumeAt    time.Time

	position  mirror.Position // up to which the copy is known to equal the source
	firstCopy bool
	end       int64 // of the copy; another process may have copied beyond the position
	firstEnd  int64 // the same, when this process found it
	logStart  int64 // of the copy
	sourceEnd int64 // -1 if it is unknown

	// mayBeComplete is set if this process found a copy older than delete.retention.ms, and no checkpoint
	// showed that records were missing. The previous process may have been killed before it could record the
	// end of the first copy. A more recent copy goes on as a first copy, which may take longer than that
	// retention. So does a copy without a date, or with a checkpoint of a later run. Their audit finds any harm.
	mayBeComplete bool

	auditedBytes int64 // the most that an attempt at the pending audit has read

	stop        *mirror.Stop
	stopUnsaved bool // The journal does not yet know of the stop, or of its end.
	acceptGap   bool
}

// loadPartitions gives the topic count partitions, in the state that the journal has for them, and returns
// the new ones.
func (t *topic) loadPartitions(j *journal, count int32) []*partition {
	known := len(t.partitions)
	for i := int32(known); i < count; i++ {
		p := &partition{topic: t}
		p.Partition, p.Source = ident.TopicPartition{Topic: t.Name, Partition: i}, t.Setting.Source
		saved := j.checkpoint(p)
		p.position, p.firstCopy = positionOf(saved), saved.FirstCopy
		p.end, p.sourceEnd = saved.Offset, saved.SourceEnd
		p.stop = j.stop(p)
		if p.stoppedAtGap() {
			p.end = p.stop.CopyEnd // The checkpoint is ahead if the destination has lost records.
		}
		t.partitions = append(t.partitions, p)
	}
	t.Partitions = int32(len(t.partitions))
	return t.partitions[known:]
}

func positionOf(c mirrorlog.Checkpoint) mirror.Position {
	return mirror.Position{
		Offset: c.Offset, Last: mirror.BatchID(c.Last), CaughtUpMs: c.CaughtUpMs, Unverified: c.Unverified,
	}
}

func (p *partition) checkpoint() mirrorlog.Checkpoint {
	return mirrorlog.Checkpoint{
		TopicID: p.topic.ID, Offset: p.position.Offset, Last: mirrorlog.Batch(p.position.Last),
		CaughtUpMs: p.position.CaughtUpMs, FirstCopy: p.firstCopy, SourceEnd: p.sourceEnd,
		Unverified: p.position.Unverified,
	}
}

// advance moves to a position whose batches are committed.
func (p *partition) advance(to mirror.Position, sourceEnd int64) {
	reachedEarlierEnd := p.position.CaughtUpMs != 0 && to.CaughtUpMs > p.position.CaughtUpMs
	if to.Offset >= sourceEnd || reachedEarlierEnd {
		p.firstCopy, p.acceptGap = false, false
	}
	p.position, p.sourceEnd = to, sourceEnd
}

// forgetStop lets a stopped partition wait to be resumed. The journal keeps the stop until that has worked.
func (p *partition) forgetStop() {
	p.stop, p.stopUnsaved, p.confirmed = nil, true, false
}

func namesOf(topics []*topic) []ident.TopicPartition {
	var names []ident.TopicPartition
	for _, p := range partitionsOf(topics) {
		names = append(names, p.Partition)
	}
	return names
}

func partitionsOf(topics []*topic) []*partition {
	var all []*partition
	for _, t := range topics {
		all = append(all, t.partitions...)
	}
	return all
}

func targetsOf(partitions []*partition) []destination.Target {
	targets := make([]destination.Target, len(partitions))
	for i, p := range partitions {
		targets[i] = p.Target
	}
	return targets
}

func mirrorsOf(topics []*topic) []destination.Mirror {
	mirrors := make([]destination.Mirror, len(topics))
	for i, t := range topics {
		mirrors[i] = t.Mirror
	}
	return mirrors
}
