package exporter

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/testing/lagtest"
)

// scrape returns the metrics, and the reason why some are missing.
func scrape(t *testing.T, broker *lagtest.Broker) (text string, missing error) {
	cluster := broker.Cluster(t)
	groups, err := cluster.Groups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	registry, out := new(obs.Registry), new(strings.Builder)
	registry.Stream(func(ctx context.Context, w *obs.TextWriter) {
		missing = WriteGroups(ctx, w, cluster, groups, access.Unrestricted())
	})
	if err := registry.Write(out); err != nil {
		t.Fatal(err)
	}
	return out.String(), missing
}

// lagsIn returns a lag of ten records, and so of ten minutes, in partition 7 of one group.
func lagsIn(lagging string) func(string, int32) int64 {
	return func(group string, partition int32) int64 {
		if group == lagging && partition == 7 {
			return 10
		}
		return 0
	}
}

func ageSeries(group string) string {
	return fmt.Sprintf("\nkafka_consumergroup_lag_seconds{consumergroup=%q,partition=\"7\",topic=\"t\"} 600\n", group)
}

func TestGrowth_AScrapeIsBoundedAndKeepsTheGroupThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, partitions = 330, 1000
		last := lagtest.GroupName(groups - 1)
		broker := &lagtest.Broker{Partitions: partitions, Groups: groups, Commits: partitions, Lag: lagsIn(last)}
		text, err := scrape(t, broker)
		if err == nil {
			t.Error("Write() = nil, although it leaves series out")
		}
		for series, want := range map[string]int{
			ageSeries(last): 1,
			"\nkafka_consumergroup_lag{consumergroup=\"" + last: partitions,
			"\nkafka_consumergroup_lag_sum{":                    groups,
			"\nkafka_consumergroup_current_offset_sum{":         groups,
			"\nkalda_consumergroup_topic_left{":                 groups,
			"\nkafka_consumergroup_members{":                    groups,
		} {
			if got := strings.Count(text, series); got != want {
				t.Errorf("%q occurs %d times; want %d", series, got, want)
			}
		}
		if got := strings.Count(text, "\nkafka_consumergroup_lag{"); got > 250_000 || got < 249_000 {
			t.Errorf("the lag of %d partitions is exported; want 249,000 to 250,000", got)
		}
	})
}

func TestGrowth_AScrapeAsksASlowLeaderOnceForEndsAndOnceForAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, partitions = 1000, 100
		broker := &lagtest.Broker{
			Partitions: partitions, Groups: groups, Commits: partitions,
			Lag: func(string, int32) int64 { return 1 }, ListOffsetsTime: time.Second,
		}
		text, err := scrape(t, broker)
		if err != nil || broker.ListOffsetsRequests != 2 {
			t.Errorf("the scrape ends with %v after %d ListOffsets requests; want nil and 2",
				err, broker.ListOffsetsRequests)
		}
		if got := strings.Count(text, "\nkafka_consumergroup_lag_seconds{"); got != groups*partitions {
			t.Errorf("the age of %d partitions is exported; want %d", got, groups*partitions)
		}
	})
}

func TestLagSeries_KeepsTheSlowestPartitionOfTheTopicsThatLagMost(t *testing.T) {
	for limit, want := range map[int]string{2: "[d:1 b:1]", 4: "[d:1 b:1 c:1 a:1]", 7: "[d:0 d:1 d:2 b:1 c:1 a:1]"} {
		s := &lagSeries{limit: limit}
		for i, age := range []time.Duration{1, 3, 2, 4} {
			g := &kafkaquery.Group{Name: string(rune('a' + i)), Offsets: make([]kafkaquery.Offset, 3)}
			g.Offsets[1].Partition, g.Offsets[2].Partition = 1, 2
			g.Offsets[1].Age = age
			s.add(g)
		}
		s.trim()
		var kept []string
		for _, topic := range s.topics {
			for _, p := range topic.partitions {
				kept = append(kept, fmt.Sprint(topic.group, ":", p.index))
			}
		}
		if fmt.Sprint(kept) != want {
			t.Errorf("with a limit of %d, trim() keeps %v; want %s", limit, kept, want)
		}
	}
}
