//go:build unix

// Raft compares Kalda's package raft with hashicorp/raft on raft-wal.
//
// Each run is a new process with three nodes, which talk over loopback TCP and sync every batch. Proposers
// send 128-byte commands to the leader, each waiting for its previous one. The runs alternate between the
// libraries, and the table shows the median of each column. CPU and memory are those of the whole process.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"time"
)

var (
	duration  = flag.Duration("time", 5*time.Second, "length of a run, after a fifth as much warm-up")
	runs      = flag.Int("runs", 3, "runs for each row")
	parent    = flag.String("dir", ".", "where to put the logs; it should be a real disk")
	only      = flag.String("only", "", "make one run, of kalda, hashicorp or hashicorp-tuned, and print JSON")
	proposers = flag.Int("proposers", 256, "proposers of that run")
	profile   = flag.String("cpuprofile", "", "file for that run's CPU profile")
)

func main() {
	flag.Parse()
	run := compare
	if *only != "" {
		run = runOne
	}
	if *runs < 1 || *proposers < 1 || *duration <= 0 {
		log.Fatal("-runs, -proposers and -time must be positive")
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func compare() error {
	libraries := []string{"kalda", "hashicorp", "hashicorp-tuned"}
	fmt.Println("| proposers | library | commands/s | p50 ms | p99 ms | CPU µs/command | peak RSS MiB |")
	fmt.Println("|---|---|---|---|---|---|---|")
	for _, n := range []int{1, 256} {
		results := map[string][]result{}
		for _, library := range slices.Repeat(libraries, *runs) {
			r, err := runProcess(library, n)
			if err != nil {
				return fmt.Errorf("%s with %d proposers: %w", library, n, err)
			}
			results[library] = append(results[library], r)
		}
		for _, library := range libraries {
			r := results[library]
			fmt.Printf("| %d | %s | %.0f | %.2f | %.2f | %.1f | %.0f |\n", n, library,
				median(r, "rate"), median(r, "p50"), median(r, "p99"), median(r, "cpu"), median(r, "rss"))
		}
	}
	return nil
}

func runProcess(library string, proposers int) (r result, err error) {
	cmd := exec.CommandContext(context.Background(), os.Args[0], "-only", library,
		"-proposers", fmt.Sprint(proposers), "-time", duration.String(), "-dir", *parent)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	return r, err
}

func median(results []result, column string) float64 {
	var values []float64
	for _, r := range results {
		values = append(values, r[column])
	}
	slices.Sort(values)
	return values[len(values)/2]
}
