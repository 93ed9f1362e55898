// Command exactlyonce writes, copies and checks the records of the tests in test/exactlyonce:
//
//	exactlyonce copy FROM TO ID    consumes, transforms and produces in transactions of the id, until it is killed
//	exactlyonce check FROM TO      reads both as read_committed consumers do: each record of FROM is in TO once
//	exactlyonce runs TOPIC N WHOLE|KILLED...   the runs of a producer that counts to N each time are in partition 0 as they ended
//	exactlyonce lines TOPIC FROM TO            writes lines of a text
//	exactlyonce counts TOPIC TO                each word of the text up to that line is counted as often as it is there
//	exactlyonce hang TOPIC         leaves a transaction in partition 0 that no coordinator knows, and prints where it begins
//
// BOOTSTRAP is a list of brokers.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx := context.Background()
	args := append(os.Args[1:], "", "", "", "")
	run := map[string]func() error{
		"copy":   func() error { return copyRecords(ctx, args[1], args[2], args[3]) },
		"check":  func() error { return check(ctx, args[1], args[2]) },
		"runs":   func() error { return runs(ctx, args[1], args[2], os.Args[min(4, len(os.Args)):]) },
		"lines":  func() error { return lines(ctx, args[1], args[2], args[3]) },
		"counts": func() error { return counts(ctx, args[1], args[2]) },
		"hang":   func() error { return hang(ctx, args[1]) },
	}[args[0]]
	if run == nil {
		fmt.Fprintln(os.Stderr, "exactly: copy, check, runs, lines, counts or hang")
		os.Exit(2)
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "exactlyonce:", err)
		os.Exit(1)
	}
}

func client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, seeds())...)
}

func seeds() kgo.Opt { return kgo.SeedBrokers(strings.Split(os.Getenv("BOOTSTRAP"), ",")...) }
