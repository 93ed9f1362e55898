package mirror

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// Selected is what is known of a topic that the operator has selected.
type Selected struct {
	Partitions       int32 // of the copy
	SourcePartitions int32 // 0 if it is unknown
	Refusal          *Stop // why the destination does not take the topic
	Unreadable       error // a fault that trying again does not mend

	Promotion *mirrorlog.Promotion // nil until the copy is writable
	Original  *Original            // of a promoted topic; nil if the source, or its topic, is gone
	Followed  bool                 // A mirror that keeps running still selects it.
}

// Original is what the source now has under the name of a promoted topic.
type Original struct {
	Cluster string
	ID      TopicID
	CopyOf  TopicID // the topic that it mirrors in its turn, if any
	Ends    []int64 // the high watermark of each partition, or -1
}

// Omission judges whether something of the topic is left out, and explains that. It finds nothing after a
// finished migration: the source is then gone, idle, or a mirror of the promoted topic.
func (s Selected) Omission() (mirrorlog.Omission, string) {
	switch {
	case s.Promotion != nil:
		return s.omissionAfterPromotion()
	case s.Refusal != nil:
		return mirrorlog.Refused, s.Refusal.Message
	case s.Unreadable != nil:
		return mirrorlog.Unreadable, s.Unreadable.Error()
	case s.SourcePartitions <= s.Partitions:
		return "", ""
	case s.Partitions == 0:
		return mirrorlog.Missing, "it has no copy on the destination"
	}
	return mirrorlog.Missing, fmt.Sprintf("the source has %d partitions, and the copy only %d",
		s.SourcePartitions, s.Partitions)
}

func (s Selected) omissionAfterPromotion() (mirrorlog.Omission, string) {
	if s.Original == nil || s.isReversed() {
		return "", ""
	}
	hasRecords := slices.ContainsFunc(s.Original.Ends, func(end int64) bool { return end > 0 })
	isAhead := slices.ContainsFunc(s.PromotedEnds(), func(e mirrorlog.Ends) bool { return e.Source > e.Copy })
	switch {
	case s.isReplaced() && hasRecords:
		return mirrorlog.Refused, "the destination has a promoted copy of an earlier topic of this name; delete it to copy the present one"
	case s.Promotion.Diverged && hasRecords:
		return mirrorlog.Stranded, "the copy differed from the source before the failover, so it may lack records at any offset"
	case slices.Contains(s.Original.Ends, -1) && !isAhead:
		return mirrorlog.Unreadable, "the source does not tell where all partitions end, so it may have records that are not copied"
	case s.isReplaced():
	case isAhead && s.Promotion.Failover:
		return mirrorlog.Stranded, "the source has records that were not copied before the failover"
	case isAhead:
		return mirrorlog.Stranded, "the source got records after the promotion, which are not copied; move their producer"
	case s.Promotion.Failover && s.Followed:
		return mirrorlog.FailedOver, "a failover has ended the copy, but the source is running, and has no standby"
	}
	return "", ""
}

// isReversed reports whether the source's topic has become a mirror of the promoted one.
func (s Selected) isReversed() bool { return s.Original.CopyOf == s.Promotion.TopicID }

// isReplaced reports whether the source's offsets mean other records than they did at the promotion.
func (s Selected) isReplaced() bool {
	copied := Identity{Cluster: s.Promotion.Cluster, Topic: s.Promotion.SourceID}
	return copied.Check(Identity{Cluster: s.Original.Cluster, Topic: s.Original.ID}) != nil
}

// PromotedEnds returns where each partition's copy ended at the promotion, and where the source was last seen
// to end. The copy of a partition that the source has added since ends at 0.
func (s Selected) PromotedEnds() []mirrorlog.Ends {
	all := slices.Clone(s.Promotion.Ends)
	if s.Original == nil || s.isReversed() || s.isReplaced() {
		return all
	}
	for i, end := range s.Original.Ends {
		if i == len(all) {
			all = append(all, mirrorlog.Ends{Source: -1})
		}
		all[i].Source = max(all[i].Source, end)
	}
	return all
}

// Diverges reports whether the source may hold other records than the copy at the same offsets.
func (c Cause) Diverges() bool {
	return c == CauseTruncated || c == CauseDiffers || c == CauseRecreated
}
