//go:build processes

package ensemble

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

var (
	passes   = flag.Int("passes", 2, "how often each kind is measured, in alternating order")
	duration = flag.Duration("duration", 6*time.Second, "of one load; the warm-up takes five times that in all")
	znodes   = flag.Int("znodes", 1_000_000, "size of the tree that a server rejoins with")

	expiry = flag.Bool("expiry", false, "measure the expiry of many sessions instead of the loads")
)

// load is a closed loop of requests on 1 KiB nodes, with the connections spread over all servers.
type load struct {
	name         string
	op           jute.OpCode
	conns, depth int
}

var loads = []load{
	{"pipelined writes", jute.OpSetData, 16, 32},
	{"64 writers", jute.OpSetData, 64, 1},
	{"pipelined reads", jute.OpGetData, 16, 32},
}

// recorder takes one measurement.
type recorder func(row string, value float64)

// BenchmarkEnsemble prints medians and their ratios. Both kinds get the same zoo.cfg and sync every write.
func BenchmarkEnsemble(b *testing.B) {
	var rows []string
	other, measure := launch.Apache, measureEnsemble
	if *suite.Baseline != "" {
		other = zookeeper.Baseline
	}
	switch {
	case *suite.Standalone && *expiry:
		b.Fatal("-expiry measures three servers, and cannot be combined with -standalone")
	case *suite.Standalone:
		measure = measureStandalone
	case *expiry:
		measure = measureExpiry
	}
	values := map[string]map[string][]float64{launch.Kalda: {}, other: {}}
	order := []string{other, launch.Kalda}
	if *suite.Only != "" {
		if !slices.Contains(order, *suite.Only) {
			b.Fatalf("-only %s: want one of %v", *suite.Only, order)
		}
		order = []string{*suite.Only}
	}
	for range *passes {
		for _, k := range order {
			measure(b, k, func(row string, value float64) {
				if !slices.Contains(rows, row) {
					rows = append(rows, row)
				}
				values[k][row] = append(values[k][row], value)
			})
		}
		slices.Reverse(order)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\t%s\t%s\tratio\t%[1]s's runs\t%[2]s's runs\n", launch.Kalda, other)
	for _, row := range rows {
		ours, theirs := values[launch.Kalda][row], values[other][row]
		fmt.Fprintf(table, "%s\t%.1f\t%.1f\t%.2f\t%.1f\t%.1f\n",
			row, median(ours), median(theirs), median(ours)/median(theirs), ours, theirs)
	}
	suite.Must(b, table.Flush())
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func newBenchEnsemble(b *testing.B, kinds ...string) zookeeper.Ensemble {
	e := zookeeper.NewEnsemble(b, kinds...)
	if kinds[0] == launch.Apache {
		e.Jars("zookeeper") // The download must not count as start time.
	}
	for _, s := range e {
		s.JVM = "-Xmx1000m -XX:+UseG1GC" // zkServer.sh's heap
	}
	return e
}

// warmUp runs unmeasured load, for the JIT compiler.
func warmUp(b *testing.B, e zookeeper.Ensemble) {
	for _, l := range slices.Concat(loads[:2], loads) {
		l.run(b, e, func(string, float64) {})
	}
}

func measureEnsemble(b *testing.B, k string, record recorder) {
	e := newBenchEnsemble(b, k, k, k)
	e.Configure("initLimit=60")
	e.Serve()
	warmUp(b, e)
	for _, l := range loads {
		l.run(b, e, record)
	}
	for range 3 {
		record("gap after killing the leader, ms", failoverGap(b, e).Seconds()*1e3)
	}
	measureRejoin(b, e, record)
	e.Kill()
	for _, s := range e {
		suite.Must(b, os.RemoveAll(s.VersionDir()))
	}
}

// usage sums the CPU seconds and the resident MiB of the servers.
func usage(e zookeeper.Ensemble) (cpu, memory float64) {
	for _, s := range e {
		used, errCPU := s.CPU()
		kib, err := s.ResidentKiB()
		suite.Must(s.T, errCPU, err)
		cpu, memory = cpu+used.Seconds(), memory+float64(kib)/1024
	}
	return cpu, memory
}

func (l load) run(b *testing.B, e zookeeper.Ensemble, record recorder) {
	requests := map[*zookeeper.Client]jute.Record{}
	for i := range l.conns {
		c, node := zookeeper.Connect(b, zookeeper.Ensemble{e[i%len(e)]}, zookeeper.WaitLimit), fmt.Sprint("/load-", i)
		defer c.CloseSession()
		c.Create(node, jute.FlagPersistent)
		requests[c] = &jute.SetDataRequest{Path: node, Data: bytes.Repeat([]byte{'x'}, 1024), Version: -1}
		if c.Retry(jute.OpSetData, requests[c], nil); l.op == jute.OpGetData {
			requests[c] = &jute.PathWatch{Path: node}
		}
	}
	var answered atomic.Int64
	var stop atomic.Bool
	var clients sync.WaitGroup
	var mu sync.Mutex
	var latencies []time.Duration
	cpuBefore, _ := usage(e)
	began := time.Now()
	time.AfterFunc(*duration, func() { stop.Store(true) })
	for c, request := range requests {
		clients.Go(func() {
			n, samples := l.pipeline(c, request, &stop)
			answered.Add(n)
			mu.Lock()
			defer mu.Unlock()
			latencies = append(latencies, samples...)
		})
	}
	clients.Wait()
	n := float64(answered.Load())
	record(l.name+", requests/s", n/time.Since(began).Seconds())
	cpu, memory := usage(e)
	record(l.name+", CPU us/request", (cpu-cpuBefore)*1e6/n)
	record(l.name+", memory MiB", memory)
	if slices.Sort(latencies); len(latencies) > 0 {
		record(l.name+", p99 us", latencies[len(latencies)*99/100].Seconds()*1e6)
	}
}

// pipeline keeps l.depth requests in flight until stop is set. At depth 1 it also times each.
func (l load) pipeline(c *zookeeper.Client, request jute.Record, stop *atomic.Bool) (answered int64, latencies []time.Duration) {
	for last := time.Now(); ; answered++ {
		for int(c.Sent-c.Received) < l.depth && !stop.Load() {
			c.Send(l.op, request)
		}
		if c.Sent == c.Received {
			return answered, latencies
		}
		if code, err := c.Receive(nil); err != nil || code != jute.OK {
			c.T.Errorf("%s: %v, %v", l.name, code, err)
			return answered, latencies
		}
		if l.depth == 1 {
			now := time.Now()
			latencies, last = append(latencies, now.Sub(last)), now
		}
	}
}

// failoverGap is the time from killing the leader to the next acknowledged write of an existing session.
func failoverGap(b *testing.B, e zookeeper.Ensemble) time.Duration {
	leader := e.Serve()
	c := zookeeper.Connect(b, e.Without(leader), zookeeper.WaitLimit)
	defer c.CloseSession()
	for range 500 {
		c.CatchUp()
	}
	killed := time.Now()
	leader.Shutdown(syscall.SIGKILL)
	c.CatchUp()
	return time.Since(killed)
}

// fillTree creates -znodes nodes of 100 bytes, and returns the session that it used.
func fillTree(b *testing.B, s *zookeeper.Server) *zookeeper.Client {
	const perParent = 1000
	c := zookeeper.Connect(b, zookeeper.Ensemble{s}, 10*time.Minute)
	for i := range *znodes / perParent {
		parent := fmt.Sprint("/load-0/", i)
		ops := []jute.Op{{Type: jute.OpCreate, Body: zookeeper.NewNode(parent, jute.FlagPersistent)}}
		for j := range perParent - 1 {
			node := zookeeper.NewNode(fmt.Sprint(parent, "/node-", j), jute.FlagPersistent)
			node.Data = make([]byte, 100)
			ops = append(ops, jute.Op{Type: jute.OpCreate, Body: node})
		}
		c.Retry(jute.OpMulti, &jute.MultiRequest{Ops: ops}, nil)
	}
	for range 1000 { // Servers keep their last transactions in memory: let those be small ones.
		c.CatchUp()
	}
	return c
}

func checkTreeSize(b *testing.B, s *zookeeper.Server) {
	if n, _ := strconv.Atoi(zookeeper.Field(s.Ask("srvr"), "Node count:")); n < *znodes {
		b.Fatalf("server %d has %d nodes", s.ID, n)
	}
}

// measureRejoin fills the tree and restarts a follower, first wiped and then with the snapshot that this
// gave it.
func measureRejoin(b *testing.B, e zookeeper.Ensemble, record recorder) {
	leader := e.Serve()
	c := fillTree(b, leader)
	follower := e.Without(leader)[:1]
	for i, row := range []string{"rejoin wiped", "rejoin with its data"} {
		if follower.Kill(); i == 0 {
			suite.Must(b, os.RemoveAll(follower[0].VersionDir()))
		}
		c.CatchUp()
		measureStart(b, follower[0], row, record)
		checkTreeSize(b, follower[0])
	}
}
