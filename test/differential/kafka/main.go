// Command differential sends the same random requests to one node of Apache Kafka and one of Kalda, and
// compares the replies and the state that clients can see. The suite of the same name starts the nodes.
//
// A run consists of episodes. Each has a seed, a profile, and its own topics, group and transactional ids, so
// episodes run concurrently and can be repeated alone. Requests are generated from the state that both nodes
// last showed: most are valid, and the rest are stale, out of order or malformed.
//
// Ids that the nodes choose are replaced by symbols (symbols.go). Every field of a reply is compared, except
// those in render.go. differences.go lists all other differences that are accepted.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// run is the configuration and the results that all episodes share.
type run struct {
	addresses [2]string
	timeout   time.Duration
	nonce     string // keeps names apart from those of earlier runs on the same nodes
	barriers  atomic.Int32
	coverage  *coverage
	failures  atomic.Int32
}

func main() {
	r := &run{nonce: strconv.FormatInt(time.Now().Unix(), 36), coverage: newCoverage()}
	flag.StringVar(&r.addresses[apache], "apache", "", "host:port of Apache's node")
	flag.StringVar(&r.addresses[kalda], "kalda", "", "host:port of Kalda's node")
	flag.DurationVar(&r.timeout, "timeout", time.Minute, "how long to wait for the nodes to agree")
	seed := flag.Int64("seed", 1, "the first episode's seed; the following episodes count up from it")
	requests := flag.Int("requests", 5000, "how many requests to compare; 1 runs a single episode")
	workers := flag.Int("workers", 16, "concurrent episodes")
	maxFailures := flag.Int("failures", 3, "stop after this many failed episodes")
	flag.Parse()

	episodes := (*requests + episodeLength - 1) / episodeLength
	if err := r.playAll(*seed, episodes, *workers, *maxFailures); err != nil {
		fmt.Println("FAIL", err)
		os.Exit(1)
	}
	r.coverage.print(os.Stdout)
	fmt.Printf("%d passed, %d failed\n", r.coverage.episodes-r.failed(), r.failed())
	if r.failed() > 0 {
		os.Exit(1)
	}
}

// transactionVersion is the level of the feature transaction.version under which an episode runs.
func transactionVersion(seed int64) int16 {
	if seed&3 == 3 {
		return 1
	}
	return 2
}

// playAll runs the episodes of each transaction.version in turn, because the level applies to a whole node.
func (r *run) playAll(first int64, episodes, workers, maxFailures int) error {
	for _, level := range []int16{1, 2} {
		if err := r.prepareNodes(level); err != nil {
			return err
		}
		seeds := make(chan int64)
		var wg sync.WaitGroup
		for worker := range workers {
			wg.Go(func() { r.work(worker, seeds) })
		}
		for seed := first; seed < first+int64(episodes) && r.failed() < maxFailures; seed++ {
			if transactionVersion(seed) == level {
				seeds <- seed
			}
		}
		close(seeds)
		wg.Wait()
	}
	return nil
}

func (r *run) work(worker int, seeds <-chan int64) {
	nodes := r.newClients(worker)
	for seed := range seeds {
		e := newEpisode(r, nodes, seed)
		if err := e.play(); err != nil && !errors.Is(err, errEnded) {
			r.failures.Add(1)
			fmt.Printf("FAIL seed %d; repeat it with: test/run -seed %[1]d -requests 1 differential\n%s\n", seed, e.report(err))
		}
		e.cleanUp()
		r.coverage.countEpisode()
	}
	for _, n := range nodes {
		n.close()
	}
}

func (r *run) failed() int { return int(r.failures.Load()) }
