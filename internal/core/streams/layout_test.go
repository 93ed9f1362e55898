package streams

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/record"
)

type (
	subtopologies = []record.Subtopology
	internal      = []record.StreamsTopic
	counts        = map[string]int32
)

func layoutOf(subs subtopologies, existing counts) (*Layout, error) {
	return NewLayout(NewTopology(record.StreamsTopology{Subtopologies: subs}), func(t string) int32 { return existing[t] })
}

func summary(l *Layout, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case l.Problem == nil:
		return fmt.Sprint("tasks ", l.TaskCounts)
	}
	text := fmt.Sprint(l.Problem.Code, " ", l.Problem.Detail)
	for _, t := range l.MissingTopics {
		text += fmt.Sprint("; ", t.Name, "=", t.Partitions)
	}
	return text
}

func TestLayout(t *testing.T) {
	count := func() subtopologies { // The reader comes first, so its size is known only in a second round.
		return subtopologies{
			{ID: "0", RepartitionSources: internal{{Name: "r"}}, Changelogs: internal{{Name: "c"}}},
			{ID: "1", Sources: []string{"a", "b"}, RepartitionSinks: []string{"r"}},
		}
	}
	join := func(sources []string, repartitioned ...record.StreamsTopic) subtopologies {
		g := record.CopartitionGroup{}
		writer := record.Subtopology{ID: "0", Sources: []string{"w"}}
		for i := range sources {
			g.Sources = append(g.Sources, int16(i))
		}
		for i, r := range repartitioned {
			g.RepartitionSources, writer.RepartitionSinks = append(g.RepartitionSources, int16(i)), append(writer.RepartitionSinks, r.Name)
		}
		return subtopologies{writer, {
			ID: "1", Sources: sources, RepartitionSources: repartitioned, CopartitionGroups: []record.CopartitionGroup{g},
		}}
	}
	flexible, fixed := record.StreamsTopic{Name: "r"}, record.StreamsTopic{Name: "f", Partitions: 7}
	for name, k := range map[string]struct {
		topology subtopologies
		existing counts
		want     string
	}{
		"missing sources":        {count(), nil, "1 Source topics a, b are missing."},
		"missing internal":       {count(), counts{"a": 2, "b": 5}, "3 Internal topics are missing: c, r; c=5; r=5"},
		"ready":                  {count(), counts{"a": 2, "b": 5, "r": 5, "c": 5}, "tasks map[0:5 1:5]"},
		"a source has grown":     {count(), counts{"a": 6, "b": 5, "r": 5, "c": 5}, "2 Existing topic r has different number of partitions: expected 6, found 5"},
		"join follows a source":  {join([]string{"a"}, flexible), counts{"w": 9, "a": 2}, "r=2"},
		"join follows the fixed": {join(nil, flexible, fixed), counts{"w": 9}, "f=7; r=7"},
		"sources disagree":       {join([]string{"a", "b"}), counts{"w": 1, "a": 2, "b": 3}, "2 Following topics do not have the same number of partitions: [{a=2, b=3}]"},
		"fixed disagrees":        {join([]string{"a"}, fixed), counts{"w": 1, "a": 2}, "2 Number of partitions [7] of repartition topic [f]"},
		"nobody writes":          {count()[:1], nil, "no subtopology writes it"},
		"cycle":                  {subtopologies{{RepartitionSources: internal{flexible}, RepartitionSinks: []string{"r"}}}, nil, "part of a cycle"},
		"no source":              {subtopologies{{ID: "0"}}, nil, "it has no source topic"},
		"same id":                {append(count(), count()...), nil, "two subtopologies have the id 0"},
		"bad index":              {subtopologies{{Sources: []string{"a"}, CopartitionGroups: []record.CopartitionGroup{{Sources: []int16{1}}}}}, nil, "does not read"},
		"too many tasks":         {subtopologies{{Sources: []string{"a"}}}, counts{"a": MaxTasks + 1}, "the limit is 100000"},
		"too many subtopologies": {make(subtopologies, MaxSubtopologies+1), nil, "more than 1000"},
		"too many topics":        {subtopologies{{Sources: make([]string, 10_001)}}, nil, "more than 10000 times"},
		"a source twice":         {subtopologies{{Sources: []string{"a", "a"}}}, nil, "it reads a topic twice"},
		"a long id":              {subtopologies{{ID: strings.Repeat("x", 256)}}, nil, "longer than 255 bytes"},
	} {
		if got := summary(layoutOf(k.topology, k.existing)); !strings.Contains(got, k.want) {
			t.Errorf("%s: the layout is %q; want %q in it", name, got, k.want)
		}
	}
}

// The existing internal topics have the sizes that InternalTopicManager of Apache Kafka 4.4.0 gives them.
func TestLayoutAcceptsTheTopicsThatApacheCreated(t *testing.T) {
	// Subtopology 0 repartitions "big". Subtopology 11 joins that with the table "small", and repartitions
	// the result for subtopology 12. In the order of a HashMap, "11" precedes "0".
	join := record.CopartitionGroup{Sources: []int16{0}, RepartitionSources: []int16{0}}
	many := subtopologies{
		{ID: "0", Sources: []string{"big"}, RepartitionSinks: []string{"r1"}},
		{
			ID: "11", Sources: []string{"small"}, RepartitionSources: internal{{Name: "r1"}},
			RepartitionSinks:  []string{"r2"},
			CopartitionGroups: []record.CopartitionGroup{join},
		},
		{ID: "12", RepartitionSources: internal{{Name: "r2"}}},
	}
	existing := counts{"big": 8, "small": 2, "r1": 2, "r2": 2}
	for i := 1; i <= 10; i++ {
		id := strconv.Itoa(i)
		many, existing["t"+id] = append(many, record.Subtopology{ID: id, Sources: []string{"t" + id}}), 1
	}
	if l, err := layoutOf(many, existing); err != nil || l.Problem != nil {
		t.Error(summary(l, err))
	}
}

func TestAJoinOfRepartitionTopicsFollowsFixedCountsElsewhere(t *testing.T) {
	// Apache Kafka 4.4.0 gives the first two results, and refuses the third topology.
	for fixed, want := range map[[2]int32]int32{{0, 0}: 9, {0, 7}: 7, {5, 7}: 9} {
		l, err := layoutOf(subtopologies{
			{ID: "0", Sources: []string{"in"}, RepartitionSinks: []string{"a", "b", "f", "g"}},
			{
				ID: "1", RepartitionSources: internal{{Name: "a"}, {Name: "b"}},
				CopartitionGroups: []record.CopartitionGroup{{RepartitionSources: []int16{0, 1}}},
			},
			{ID: "2", RepartitionSources: internal{{Name: "f", Partitions: fixed[0]}}},
			{ID: "3", RepartitionSources: internal{{Name: "g", Partitions: fixed[1]}}},
		}, counts{"in": 9})
		if got := summary(l, err); !strings.Contains(got, fmt.Sprintf("a=%d; b=%[1]d;", want)) {
			t.Errorf("fixed counts %v: %s", fixed, got)
		}
	}
}
