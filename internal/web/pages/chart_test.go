package pages

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/web/laghistory"
)

func TestTopicCharts_SayWhichBrokersTheyLack(t *testing.T) {
	topic := &meta.Topic{Partitions: []*meta.Partition{{Replicas: []meta.NodeID{3, 1}}, {Replicas: []meta.NodeID{2}}}}
	group := topicCharts(topic, []traffic.History{
		{Broker: 2, Rates: make([]traffic.Rates, 5), Now: traffic.Rates{RecordsIn: 30}},
		{Broker: 1, Rates: make([]traffic.Rates, traffic.HistorySteps), Now: traffic.Rates{RecordsIn: 12}},
	})
	if c := group.Charts[0]; c.Current != "42" || c.Span != "15 min" || len(c.Layers) != 2 {
		t.Errorf("the first chart is %+v; want 42 from two brokers over 15 min", c)
	}
	notes := strings.Join(group.Notes, " ")
	for _, want := range []string{"Broker 2 started about 60 s ago", "lack the share of broker 3."} {
		if !strings.Contains(notes, want) {
			t.Errorf("the notes are %q; want %q", notes, want)
		}
	}
}

func TestLagCharts_LeaveGapsInsteadOfTooLowSums(t *testing.T) {
	past := laghistory.History{Unread: make([]laghistory.Sample, 3), Topics: map[string][]laghistory.Sample{
		"a": {{Records: 10}, {Records: 10}, {Records: 10}},
		"b": {{Records: 5}, {Records: -1, Age: -1}, {Records: 5}},
	}}
	now := map[string]laghistory.Sample{
		"a": {Records: 10, Age: time.Minute}, "b": {Records: 2, Age: 3 * time.Minute}, "c": {Records: 99},
	}
	group := lagCharts(past, now, true)
	records, ages := group.Charts[0], group.Charts[1]
	var lines []string
	for _, l := range records.Layers {
		lines = append(lines, l.Name+" "+l.Line)
	}
	want := "b 480.0,25.0 |b 560.0,25.0 600.0,40.0 |a 480.0,50.0 |a 560.0,50.0 600.0,50.0 "
	if got := strings.Join(lines, "|"); got != want {
		t.Errorf("the lines are %q; want %q", got, want)
	}
	if records.Current != "12" || ages.Current != "3 min" {
		t.Errorf("the current lag is %s and %s; want 12 and 3 min", records.Current, ages.Current)
	}
	if notes := strings.Join(group.Notes, " "); !strings.Contains(notes, "not known") || !strings.Contains(notes, "out 1 topic,") {
		t.Errorf("the notes are %q; want the gap and the topic that is left out", notes)
	}
}
