package quota

import (
	"iter"

	"github.com/kalda/kalda/internal/format/record"
)

// FromRecords returns the Limits for the quota records of the cluster's metadata, or nil if there are none.
// It ignores unknown quotas.
func FromRecords(in iter.Seq[*record.ClientQuota]) *Limits {
	var l *Limits
	for r := range in {
		parts := make([]Part, len(r.Entity))
		for i, e := range r.Entity {
			parts[i] = Part{Type: e.Type, Name: e.Name}
		}
		if l == nil {
			l = new(Limits)
		}
		l.Set(parts, r.Name, r.Value)
	}
	return l
}
