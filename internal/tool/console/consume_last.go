package console

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/kclient"
)

// maxLastBytes limits the records that --last holds for the topic, and again those of one partition.
const maxLastBytes = 256 << 20

var errLastTooLarge = fmt.Errorf("--last holds at most %d MiB of records; ask for fewer, or use --since with --to-end",
	maxLastBytes>>20)

// printLast merges the ends of all partitions by time, and prints the last records of the result.
func (r *boundedRead) printLast(ctx context.Context, spans []span) error {
	var newest []*kgo.Record
	for _, s := range spans {
		records, err := r.lastOfSpan(ctx, s)
		if err != nil {
			return err
		}
		newest = mergeNewest(newest, records, r.selection.last)
		if sizeOf(newest) > maxLastBytes {
			return errLastTooLarge
		}
	}
	return r.printAndFlush(newest)
}

// lastOfSpan returns the last selected records of a span. Any number of offsets may lack one, so it goes
// backwards in windows that double in size.
func (r *boundedRead) lastOfSpan(ctx context.Context, rest span) (found []*kgo.Record, _ error) {
	wanted := r.selection.last
	for size := int64(wanted) + 1; len(found) < wanted && rest.from < rest.end; size *= 2 {
		window := span{rest.partition, max(rest.from, rest.end-size), rest.end}
		missing := wanted - len(found)
		var earlier []*kgo.Record
		err := r.scanner.scan(ctx, window, func(records []*kgo.Record, _ int64) error {
			for _, record := range keepLast(r.selection.filter(records), missing) {
				earlier = append(earlier, detach(record))
			}
			earlier = keepLast(earlier, missing)
			if sizeOf(earlier)+sizeOf(found) > maxLastBytes {
				return errLastTooLarge
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		found = slices.Concat(earlier, found)
		rest.end = window.from
	}
	return found, nil
}

func keepLast(records []*kgo.Record, n int) []*kgo.Record {
	return slices.Delete(records, 0, max(len(records)-n, 0))
}

// mergeNewest takes n records from the ends of two lists, always the newer one. Each list keeps its order.
func mergeNewest(a, b []*kgo.Record, n int) (merged []*kgo.Record) {
	i, j := len(a)-1, len(b)-1
	for len(merged) < n && (i >= 0 || j >= 0) {
		if j < 0 || i >= 0 && a[i].Timestamp.After(b[j].Timestamp) {
			merged = append(merged, a[i])
			i--
		} else {
			merged = append(merged, b[j])
			j--
		}
	}
	slices.Reverse(merged)
	return merged
}

// detach copies a record, so that it does not keep its whole fetch response in memory.
func detach(r *kgo.Record) *kgo.Record {
	clone := *r
	clone.Key, clone.Value, clone.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range clone.Headers {
		clone.Headers[i].Value = bytes.Clone(h.Value)
	}
	return &clone
}

func sizeOf(records []*kgo.Record) (size int64) {
	for _, r := range records {
		size += kclient.MaxRecordSize(r)
	}
	return size
}
