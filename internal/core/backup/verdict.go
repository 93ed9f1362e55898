package backup

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// FaultKind says what a partition of a backup lacks.
type FaultKind int8

// The kinds of faults.
const (
	Lost    FaultKind = iota // The store has lost records that were copied.
	Stopped                  // The backup did not read the partition to its end.
	OfTopic                  // The topic has a backupfile.Fault, which all its partitions share.
)

// Fault is one reason why a partition does not restore whole.
type Fault struct {
	Kind  FaultKind
	Cause string // of the Stop or of the topic's fault
	Text  string // a clause that names the partition or the topic
}

// Verdict lists the faults of a partition, or of several.
type Verdict []Fault

// Whole reports whether a restore gives back what the cluster held when it was read.
func (v Verdict) Whole() bool { return len(v) == 0 }

// Has reports whether there is a fault of this kind.
func (v Verdict) Has(kind FaultKind) bool {
	return slices.ContainsFunc(v, func(f Fault) bool { return f.Kind == kind })
}

// Judge says whether a partition of a topic restores whole. Every command asks this function.
//
// stored is what the caller has found in the packs. If it is nil, they are taken to be intact.
//
// A backup is a restore point, not a history. So records that the cluster had already deleted or lost are no
// fault of it, even if no earlier backup has them. Nor is what the operator has left out.
func Judge(t *backupfile.Topic, index int, stored Coverage) (v Verdict) {
	p := t.Partitions[index]
	if stored != nil {
		for _, missing := range stored.Missing(p) {
			text := fmt.Sprintf("%s-%d: %v are in a damaged or missing pack", t.Name, index, missing)
			v = append(v, Fault{Kind: Lost, Text: text})
		}
	}
	if stop := p.Stop; stop != nil {
		text := fmt.Sprintf("%s-%d stopped at offset %d (%s): %s", t.Name, index, p.End, stop.Cause, stop.Message)
		v = append(v, Fault{Kind: Stopped, Cause: stop.Cause, Text: text})
	}
	for _, f := range t.Faults {
		v = append(v, Fault{Kind: OfTopic, Cause: f.Cause, Text: fmt.Sprintf("topic %s: %s", t.Name, f.Message)})
	}
	return v
}

// JudgeTopics joins the verdicts of all partitions of some topics. A fault that they share appears once.
func JudgeTopics(stored Coverage, topics ...backupfile.Topic) (v Verdict) {
	for _, t := range topics {
		for i := range t.Partitions {
			for _, f := range Judge(&t, i, stored) {
				if f.Kind != OfTopic || i == 0 {
					v = append(v, f)
				}
			}
		}
	}
	return v
}
