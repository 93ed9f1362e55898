package request

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// answers is a broker that gives these answers to every fetch.
type answers []kmsg.FetchResponseTopicPartition

func (a answers) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: a}}}, nil
}

func twoRecords(t *testing.T, base batch.Offset, second string) []byte {
	records := []batch.Record{{}, {OffsetDelta: 1, Value: []byte(second)}}
	built, err := batch.Build(nil, batch.MetaWithoutProducer(base, 0, 1), records)
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func TestReadAdvancesOnlyPastWholeBatches(t *testing.T) {
	errRefused := errors.New("the visitor refuses the record")
	first, second, damaged := twoRecords(t, 4, "a"), twoRecords(t, 8, "b"), twoRecords(t, 8, "b")
	damaged[len(damaged)-2]++
	sends := func(batches ...[]byte) answers { return answers{{RecordBatches: slices.Concat(batches...)}} }
	for name, tc := range map[string]struct {
		broker  answers
		visited []batch.Offset
		next    batch.Offset
		err     error
	}{
		"with a gap":     {sends(first, second), []batch.Offset{4, 5, 8, 9}, 10, nil},
		"cut off":        {sends(first, second[:30]), []batch.Offset{4, 5}, 6, nil},
		"damaged":        {sends(first, damaged), []batch.Offset{4, 5}, 6, batch.ErrCorrupt},
		"refused":        {sends(first, twoRecords(t, 8, "refuse")), []batch.Offset{4, 5, 8}, 6, errRefused},
		"no whole batch": {sends(first[:30]), nil, 4, ErrNoRecords},
		"error code":     {answers{{ErrorCode: int16(kerr.OffsetOutOfRange)}}, nil, 4, kerr.OffsetOutOfRange},
		"no partition":   {nil, nil, 4, ErrNoPartition},
	} {
		var visited []batch.Offset
		next, err := Leader(tc.broker, "t", 0).Read(t.Context(), 4, func(at batch.Offset, r *batch.Record) error {
			if string(r.Value) == "refuse" {
				return errRefused
			}
			visited = append(visited, at)
			return nil
		})
		if !slices.Equal(visited, tc.visited) || next != tc.next || !errors.Is(err, tc.err) {
			t.Errorf("%s: visited %v, next %d, %v", name, visited, next, err)
		}
	}
}
