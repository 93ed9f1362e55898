// Command disk fills a broker with every kind of state that is stored on disk, and records what a client then
// reads. Later it checks that another broker on the same folder serves the same.
//
//	disk fill PREFIX    makes topics PREFIX-…, records, groups and an idempotent producer
//	disk see PREFIX     prints all of it as JSON
//	disk settle PREFIX  ends the transaction that fill left open
//	disk check FILE     compares what is there with an earlier `see`, and ends with "N passed, M failed"
//
// BOOTSTRAP is the broker.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/clients/go/internal/suite"
)

// disk is one run of the command against one broker.
type disk struct {
	ctx    context.Context
	cl     *kgo.Client
	adm    *kadm.Client
	prefix string
	served map[int16]bool // APIs
}

// client is another client of the same broker.
func (d *disk) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(d.cl.OptValue(kgo.SeedBrokers).([]string)...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: disk fill|see|check|settle PREFIX|FILE")
		os.Exit(2)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if err := run(ctx, os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "disk:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, verb, arg string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("BOOTSTRAP")), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	d := &disk{ctx: ctx, cl: cl, adm: kadm.NewClient(cl), prefix: arg, served: map[int16]bool{}}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, k := range versions.ApiKeys {
		d.served[k.ApiKey] = true
	}
	switch verb {
	case "fill":
		return d.fill()
	case "see":
		s, err := d.see()
		if err != nil {
			return err
		}
		e := json.NewEncoder(os.Stdout)
		e.SetIndent("", " ")
		return e.Encode(s)
	case "settle":
		return d.abortOpenTransaction()
	case "check":
		return d.check(arg)
	}
	return fmt.Errorf("no verb %s", verb)
}

// check compares the broker's state with a recorded one, as one check for each topic, group and transaction.
func (d *disk) check(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var want brokerState
	if err := json.Unmarshal(text, &want); err != nil {
		return err
	}
	d.prefix = want.Prefix
	got, err := d.see()
	if err != nil {
		return err
	}
	s := suite.New("disk")
	for _, name := range slices.Sorted(maps.Keys(want.Topics)) {
		s.Check("topic "+name, func() error { return same(want.Topics[name], got.Topics[name]) })
	}
	for _, name := range slices.Sorted(maps.Keys(want.Groups)) {
		s.Check("group "+name, func() error { return same(want.Groups[name], got.Groups[name]) })
	}
	for _, id := range slices.Sorted(maps.Keys(want.Transactions)) {
		s.Check("transactional id "+id, func() error { return same(want.Transactions[id], got.Transactions[id]) })
	}
	s.Check("nothing else", func() error {
		return same(slices.Sorted(maps.Keys(want.Topics)), slices.Sorted(maps.Keys(got.Topics)))
	})
	s.Check("the idempotent producer's window", d.window)
	s.Finish()
	return nil
}

func same[T any](want, got T) error {
	if reflect.DeepEqual(want, got) {
		return nil
	}
	w, _ := json.Marshal(want)
	g, _ := json.Marshal(got)
	return fmt.Errorf("\n  want %s\n  got  %s", w, g)
}
