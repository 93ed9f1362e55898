package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// vocabulary is how many words there are.
const vocabulary = 60

// line returns line n of an endless text, in which some words are more frequent than others.
func line(n int) string {
	return fmt.Sprintf("w%d w%d w%d", n%vocabulary, n*n%vocabulary, n%7)
}

// lines writes lines of the text, about a thousand a second.
func lines(ctx context.Context, topic, from, to string) error {
	first, err1 := strconv.Atoi(from)
	end, err2 := strconv.Atoi(to)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	cl, err := client(kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	var fault kgo.FirstErrPromise
	for n := first; n < end; n++ {
		cl.Produce(ctx, kgo.KeyStringRecord(strconv.Itoa(n), line(n)), fault.Promise())
		time.Sleep(time.Millisecond)
	}
	return fault.Err()
}

// counts checks a topic of counts against the text up to a line. Each word must have the counts 1, 2, 3 and
// so on, up to its total.
func counts(ctx context.Context, topic, end string) error {
	n, err := strconv.Atoi(end)
	if err != nil {
		return err
	}
	want := map[string]int{}
	for i := range n {
		for w := range strings.FieldsSeq(line(i)) {
			want[w]++
		}
	}
	all, err := committed(ctx, topic)
	if err != nil {
		return err
	}
	got := map[string]int{}
	for _, r := range all {
		if string(r.Value) != strconv.Itoa(got[string(r.Key)]+1) {
			return fmt.Errorf("%s at offset %d of partition %d: %s follows %d", r.Key, r.Offset, r.Partition, r.Value,
				got[string(r.Key)])
		}
		got[string(r.Key)]++
	}
	for w, n := range want {
		if got[w] != n {
			return fmt.Errorf("%s is counted %d times, and is there %d times", w, got[w], n)
		}
	}
	fmt.Printf("%d lines, %d words, %d counts, none twice and none missing\n", n, len(want), len(all))
	return nil
}
