package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// copied returns the value of a record's copy. The partition and offset make it unique.
func copied(r *kgo.Record) string { return fmt.Sprintf("%d/%d %s", r.Partition, r.Offset, r.Value) }

func copyRecords(ctx context.Context, from, to, id string) error {
	s, err := kgo.NewGroupTransactSession(seeds(), kgo.ConsumeTopics(from), kgo.ConsumerGroup(from+"-copiers"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(), kgo.SessionTimeout(6*time.Second), kgo.TransactionalID(id),
		kgo.TransactionTimeout(20*time.Second), kgo.DefaultProduceTopic(to))
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		fetches := s.PollRecords(ctx, 100)
		if err := fetches.Err0(); err != nil {
			fmt.Fprintln(os.Stderr, "exactlyonce:", err)
		}
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := s.Begin(); err != nil {
			return err
		}
		var fault kgo.FirstErrPromise
		fetches.EachRecord(func(r *kgo.Record) {
			s.Produce(ctx, kgo.StringRecord(copied(r)), fault.Promise())
		})
		if _, err := s.End(ctx, kgo.TransactionEndTry(fault.Err() == nil)); err != nil {
			return err
		}
	}
}

func check(ctx context.Context, from, to string) error {
	want, err := committed(ctx, from)
	if err != nil {
		return err
	}
	got, err := committed(ctx, to)
	if err != nil {
		return err
	}
	seen := map[string]int{}
	for _, r := range got {
		seen[string(r.Value)]++
	}
	lost, twice := 0, 0
	for _, r := range want {
		switch seen[copied(r)] {
		case 0:
			lost++
		case 1:
		default:
			twice++
		}
		delete(seen, copied(r))
	}
	fmt.Printf("%d in %s, %d in %s: %d lost, %d there more than once, %d from nowhere\n", len(want), from, len(got), to,
		lost, twice, len(seen))
	if lost+twice+len(seen) > 0 || len(want) < 100 {
		return errors.New("the account is wrong, or too small to show anything")
	}
	return nil
}

// committed reads a topic up to its last stable offsets.
func committed(ctx context.Context, topic string) (all []*kgo.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	cl, err := client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListCommittedOffsets(ctx, topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return nil, err
	}
	left := map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			left[o.Partition] = o.Offset
		}
	})
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			return nil, err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if r.Offset >= left[r.Partition]-1 {
				delete(left, r.Partition)
			}
		})
	}
	return all, nil
}
