//go:build processes

package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// verify checks that no wrong record is served, and that the first transactions of the stopped load are there.
// Records may be missing while a high watermark catches up, but a wrong one fails the test at once.
func (s *site) verify(required int) error {
	var wrong error
	err := s.Await(func() (missing error) {
		served, starts, err := s.readCommitted()
		for p, records := range served {
			wrong = errors.Join(wrong, s.load.findWrong(p, records))
		}
		if wrong != nil {
			return nil
		}
		starts.Each(func(o kadm.ListedOffset) {
			p := partition{o.Topic, o.Partition}
			missing = errors.Join(missing, s.load.findMissing(p, served[p], o.Offset, required))
		})
		return cmp.Or(err, missing)
	})
	return errors.Join(wrong, err)
}

// readCommitted returns the records before the last stable offsets, and the log start offsets.
func (s *site) readCommitted() (served map[partition][]*kgo.Record, starts kadm.ListedOffsets, err error) {
	served, names := map[partition][]*kgo.Record{}, slices.Collect(maps.Keys(topics))
	reader := *s.Nodes[0]
	reader.ClientOptions = []kgo.Opt{
		kgo.ConsumeTopics(names...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
	}
	err = reader.WithClient(func(ctx context.Context, client *kgo.Client) (err error) {
		ends, endsErr := kadm.NewClient(client).ListCommittedOffsets(ctx, names...)
		starts, err = kadm.NewClient(client).ListStartOffsets(ctx, names...)
		err = errors.Join(err, endsErr, ends.Error(), starts.Error())
		next := map[partition]int64{}
		ends.Each(func(end kadm.ListedOffset) {
			start, _ := starts.Lookup(end.Topic, end.Partition)
			for err == nil && max(start.Offset, next[partition{end.Topic, end.Partition}]) < end.Offset {
				fetches := client.PollFetches(ctx)
				err = fetches.Err()
				fetches.EachRecord(func(r *kgo.Record) {
					p := partition{r.Topic, r.Partition}
					next[p] = r.Offset + 1
					if !r.Attrs.IsControl() {
						served[p] = append(served[p], r)
					}
				})
			}
		})
		return err
	})
	return served, starts, err
}

func (l *load) findWrong(p partition, records []*kgo.Record) error {
	for _, r := range records {
		number, err := strconv.Atoi(string(bytes.TrimSpace(r.Value)))
		switch {
		case err != nil || number >= len(l.transactions) || !bytes.Equal(r.Key, keyOf(number)):
			return fmt.Errorf("%v: the record at offset %d was never written", p, r.Offset)
		case l.transactions[number].aborted:
			return fmt.Errorf("%v: the record at offset %d was aborted", p, r.Offset)
		case l.transactions[number].offsets[p] != r.Offset:
			return fmt.Errorf("%v: the record at offset %d was written at another", p, r.Offset)
		}
	}
	return nil
}

func (l *load) findMissing(p partition, records []*kgo.Record, start int64, required int) error {
	for number, txn := range l.transactions[:required] {
		offset := txn.offsets[p]
		expired := p.topic == expiring && offset < start
		standsForIt := func(r *kgo.Record) bool {
			return r.Offset == offset || p.topic == compacted && r.Offset > offset && bytes.Equal(r.Key, keyOf(number))
		}
		if txn.committed && !expired && !slices.ContainsFunc(records, standsForIt) {
			return fmt.Errorf("%v: the committed record at offset %d is missing", p, offset)
		}
	}
	return nil
}
