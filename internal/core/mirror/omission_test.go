package mirror

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/format/mirrorlog"
)

func TestOmission(t *testing.T) {
	for want, s := range map[mirrorlog.Omission]Selected{
		"":                   {Partitions: 2, SourcePartitions: 2},
		mirrorlog.Missing:    {Partitions: 1, SourcePartitions: 2},
		mirrorlog.Refused:    {SourcePartitions: 2, Refusal: Stopf(CauseRefused, "it has other records")},
		mirrorlog.Unreadable: {Partitions: 2, Unreadable: errors.New("denied")},
	} {
		if got, why := s.Omission(); got != want || (why == "") != (want == "") {
			t.Errorf("got %q (%s), want %q", got, why, want)
		}
	}
}

func TestOmissionAfterPromotion(t *testing.T) {
	var s Selected
	for name, tc := range map[string]struct {
		want   mirrorlog.Omission
		change func()
	}{
		"idle source":         {"", func() { s.Followed = true }},
		"lost source":         {"", func() { s.Original, s.Promotion.Failover = nil, true }},
		"late record":         {mirrorlog.Stranded, func() { s.Original.Ends = []int64{6} }},
		"new partition":       {mirrorlog.Stranded, func() { s.Original.Ends = []int64{5, 1} }},
		"new empty partition": {"", func() { s.Original.Ends = []int64{5, 0} }},
		"no leader":           {mirrorlog.Unreadable, func() { s.Original.Ends = []int64{-1} }},
		"diverged":            {mirrorlog.Stranded, func() { s.Promotion.Diverged = CauseTruncated.Diverges() }},
		"drill":               {mirrorlog.FailedOver, func() { s.Promotion.Failover, s.Followed = true, true }},
		"recreated":           {mirrorlog.Refused, func() { s.Original.ID = TopicID{3} }},
		"mirrored back":       {"", func() { s.Original.ID, s.Original.CopyOf = TopicID{3}, TopicID{2} }},
		"promoted by 0.4.0":   {"", func() { s.Promotion.SourceID = TopicID{} }},
	} {
		s = Selected{
			Original: &Original{Cluster: "a", ID: TopicID{1}, Ends: []int64{5}},
			Promotion: &mirrorlog.Promotion{
				Cluster: "a", SourceID: TopicID{1}, TopicID: TopicID{2}, Ends: []mirrorlog.Ends{{Copy: 5, Source: 5}},
			},
		}
		tc.change()
		if got, why := s.Omission(); got != tc.want {
			t.Errorf("%s: got %q (%s), want %q", name, got, why, tc.want)
		}
	}
}
