package backup

import (
	"fmt"
	"maps"

	"github.com/kalda/kalda/internal/core/cut"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
)

// PlanCut undoes the transactions that a plan's time limit divides. The driver passes each chunk of the
// plan's increments that it Needs to Add, and then calls Apply.
type PlanCut struct {
	timeline *Timeline
	plan     *backupfile.Manifest
	names    map[backupfile.LogID]ident.TopicPartition // by the plan's logs
	limit    *cut.Limit
}

// NewPlanCut takes the result of Plan. It returns nil if later backups add no transactions.
func (l *Timeline) NewPlanCut(plan *backupfile.Manifest) *PlanCut {
	if !l.addsTransactions {
		return nil
	}
	c := &PlanCut{
		timeline: l, plan: plan, names: map[backupfile.LogID]ident.TopicPartition{}, limit: cut.NewLimit(),
	}
	for _, t := range plan.Topics {
		for i, p := range t.Partitions {
			c.names[p.Log] = ident.TopicPartition{Topic: t.Name, Partition: int32(i)}
		}
	}
	return c
}

// Needs reports whether a chunk may hold commit markers that the base has not accepted. Several goroutines
// may call it at once.
func (c *PlanCut) Needs(pack backupfile.PackID, chunk backupfile.Chunk) bool {
	s := c.timeline.spanOf(pack, chunk)
	if s == nil {
		return false
	}
	if s.point.isBase {
		return s.undone.BeginsBefore(chunk.To)
	}
	return s.of.addsTransactions
}

// Add reads the markers of an intact chunk.
func (c *PlanCut) Add(pack backupfile.PackID, chunk backupfile.Chunk) {
	s := c.timeline.spanOf(pack, chunk)
	h := s.of
	name, isPlanned := c.names[h.entry.Log]
	end := h.entry.End
	if !isPlanned { // It was created after the time, but a transaction that began earlier can reach it.
		name, end = ident.TopicPartition{Topic: h.topic, Partition: -1 - int32(h.entry.Log)}, 0
	}
	var base backupfile.Partition
	if first := h.spans[0]; first.point.isBase {
		base = backupfile.Partition{End: first.To, Undone: first.undone}
	}
	c.limit.Add(name, cut.Undo(mirror.BatchesFrom(chunk.Batches, s.From), h.entry.Undone), base, end)
}

// Apply enters the cut in the plan, beside that of the last backup. It returns notes for the operator.
func (c *PlanCut) Apply() (notes []string) {
	decision := c.limit.Decide()
	producers := backupfile.Undone{}
	for name, undone := range decision.Undone {
		maps.Copy(producers, undone)
		p := &c.plan.Topic(name.Topic).Partitions[name.Partition]
		for producer, offset := range p.Undone {
			undone.Add(producer, offset)
		}
		p.Undone = undone
	}
	if len(producers) > 0 {
		notes = append(notes, fmt.Sprintf("--until aborts the last transactions of some producers (%d), because it leaves out a part of them", len(producers)))
	}
	c.plan.Cut = c.timeline.last.Cut
	if len(decision.Doubts) > 0 {
		c.plan.Cut = backupfile.CutUnproved
	}
	return append(notes, cut.Describe(decision.Doubts)...)
}
