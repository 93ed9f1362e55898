package actions

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/config/schema"
)

// hazard is how a change of one key can delete records.
type hazard struct {
	applies func(before, after string) bool
	effect  string
}

var hazards = map[string]hazard{
	"retention.ms":                   {isLowered, "older records are deleted"},
	"retention.bytes":                {isLowered, "the oldest records of larger partitions are deleted"},
	"cleanup.policy":                 {gainsItem, "compact keeps only each key's last record, and delete removes all that exceed the retention"},
	"delete.retention.ms":            {isLowered, "compaction removes tombstones sooner"},
	"min.compaction.lag.ms":          {isLowered, "compaction removes replaced records sooner"},
	"max.compaction.lag.ms":          {isLowered, "compaction removes replaced records sooner"},
	"remote.storage.enable":          {becomes(false), "the records in remote storage are deleted"},
	"unclean.leader.election.enable": {becomes(true), "a replica that lacks records can become the leader, and those are lost"},
}

// DataLoss returns a warning for each change that can delete records. current has the values in effect.
// A value that is not known counts as harmful. That includes a default, which can differ between brokers.
func DataLoss(current map[string]string, changes []Change) (warnings []string) {
	for _, c := range changes {
		h, hazardous := hazards[c.Key]
		before, known := current[c.Key]
		switch {
		case !hazardous:
		case c.Value == nil:
			warnings = append(warnings, fmt.Sprintf("%s returns to the brokers' default. Depending on that, %s.", c.Key, h.effect))
		case !known:
			warnings = append(warnings, fmt.Sprintf("%s becomes %s. Depending on its present value, %s.", c.Key, *c.Value, h.effect))
		case h.applies(before, *c.Value):
			warnings = append(warnings, fmt.Sprintf("%s changes from %s to %s: %s.", c.Key, before, *c.Value, h.effect))
		}
	}
	return warnings
}

// isLowered compares limits, of which a negative one is none. The broker refuses a value that is no number.
func isLowered(before, after string) bool {
	old, known := schema.ParseInt(schema.Long, before)
	limit, valid := schema.ParseInt(schema.Long, after)
	hadLimit, hasLimit := known && old >= 0, valid && limit >= 0
	return hasLimit && (!hadLimit || limit < old)
}

func gainsItem(before, after string) bool {
	old := schema.ParseList(before)
	isNew := func(item string) bool { return !slices.Contains(old, item) }
	return slices.ContainsFunc(schema.ParseList(after), isNew)
}

func becomes(harmful bool) func(before, after string) bool {
	return func(before, after string) bool {
		old, _ := schema.ParseBool(before)
		value, valid := schema.ParseBool(after)
		return valid && value == harmful && old != harmful
	}
}
