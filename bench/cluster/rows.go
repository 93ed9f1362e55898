//go:build linux

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/bench/slow"
)

// row is one case of the benchmark.
type row struct {
	name          string
	load          string // the name without its prefixes
	nodes, rounds int
	duration      time.Duration
	steadyLoad    bool   // gets a warm-up and a control
	brief         bool   // keeps its own rounds and duration, and has no control and no third side
	bulk          bool   // writes gigabytes
	zooKeeper     bool   // measures ZooKeeper mode
	javaClients   bool   // runs Apache's clients
	partitions    int    // of a row that measures their cost on new nodes
	delayed       bool   // has a prefix of package slow
	fleetCase     string // empty if the row is not of the fleet
	fleetTopics   int
	conditions    slow.Conditions
	limit         limit // nil if the row states none
	durability    durability
	security      security
	measure       func(ctx context.Context, c *cluster, d time.Duration) ([]figure, error)
}

// briefDuration lets a row with the prefix brief- pool a minute for each side.
const briefDuration = 20 * time.Second

// durability is the prefix of a row's name that says which sides sync a write before they acknowledge it.
type durability string

const (
	kaldaSynced durability = "synced-"
	bothSynced  durability = "both-synced-"
)

// defaultRows are in an order that starts Apache's nodes as seldom as possible, and kills them last.
var defaultRows = []string{
	"produce-sync", "produce-sync-12", "synced-produce-sync-12", "produce-sync-300", "synced-produce-sync-300",
	"produce-sync-3000", "produce-64k", "synced-produce-64k", "latency", "java-producer", "java-group",
	"cold-read", "both-synced-produce-sync-12", "both-synced-produce-sync-300", "both-synced-produce-64k",
	"kill-broker", "kill-controller", "partitions-3000", "partitions-30000", "sustained",
}

const rowsHelp = `other rows: consume slow-consumers moves moves-10mb produce-one produce-100b produce-lz4
  start-1 start-10000 growth-groups growth-offsets growth-producers growth-aborts
  zk-produce-64k zk-produce-sync zk-consume zk-latency
  small-writes transactions saturated silent-broker silent-controller kraft-snapshot
  bulk-N refill-N produce-64k-N produce-sync-N; partitions-N and zk-takeover-N for a multiple of 100
  steady-keyed-N steady-bulk-N steady-java-N for N records a second; retention- or backlog- may precede N
  fleet-apps fleet-wide fleet-fanout fleet-connect fleet-commit fleet-by-time fleet-metadata fleet-ends
  fleet for those eight; the last three also with -N partitions, a multiple of 12 from 720
prefixes, in this order: brief-, rttMS-, fsyncMS-, synced- or both-synced-, tls- or acls- or init-, single-`

func selectRows(names []string) ([]row, error) {
	if len(names) == 0 {
		names = defaultRows
	}
	names = expandFleet(names)
	rows := make([]row, len(names))
	for i, name := range names {
		r := rowNamed(name)
		if r.measure == nil {
			return nil, fmt.Errorf("unknown row %q: -h lists the rows", name)
		}
		if r.security == withTLS && r.javaClients {
			return nil, fmt.Errorf("row %q: the Java clients are not set up for TLS", name)
		}
		if r.delayed && (r.security == withTLS || r.zooKeeper || r.javaClients) {
			return nil, fmt.Errorf("row %q: delays are not set up for TLS, ZooKeeper or Java's clients", name)
		}
		isFleet, threeNear := r.fleetCase != "", r.nodes == 3 && !r.delayed && !r.zooKeeper
		if isFleet && (!threeNear || r.security == withACLs || r.durability == bothSynced) {
			return nil, fmt.Errorf("row %q: the fleet takes only the prefixes synced-, tls- and init-", name)
		}
		canLogIn := isFleet || strings.HasPrefix(r.load, "produce-") || strings.HasPrefix(r.load, steadyPrefix)
		if r.security == withInit && (!threeNear || !canLogIn || r.javaClients) {
			return nil, fmt.Errorf("row %q: init- is for Go's fleet, produce and steady rows on three near nodes", name)
		}
		rows[i] = r
	}
	return rows, nil
}

// cutPrefix removes the first of the prefixes that *name has, and returns it.
func cutPrefix[P ~string](name *string, prefixes ...P) P {
	for _, prefix := range prefixes {
		if rest, ok := strings.CutPrefix(*name, string(prefix)); ok {
			*name = rest
			return prefix
		}
	}
	return ""
}

// rowNamed returns a row without a measure function if the name is unknown.
func rowNamed(name string) row {
	if g, ok := growthRows[name]; ok {
		return g.row(name)
	}
	r := row{name: name, nodes: 3, rounds: compare.DefaultRounds, duration: compare.DefaultDuration}
	r.brief = cutPrefix(&name, "brief-") != ""
	r.conditions, r.load, r.delayed = slow.CutPrefix(name)
	r.durability = cutPrefix(&r.load, kaldaSynced, bothSynced)
	r.security = cutPrefix(&r.load, withTLS, withACLs, withInit)
	if cutPrefix(&r.load, "single-") != "" {
		r.nodes = 1
	}
	switch r.load {
	case "zk-produce-64k", "zk-produce-sync", "zk-consume", "zk-latency":
		r.load, r.zooKeeper = strings.TrimPrefix(r.load, "zk-"), true
	}
	r.chooseSteadyLoad()
	r.chooseFleetCase()
	r.chooseFixedRate()
	r.steadyLoad = r.measure != nil
	if !r.steadyLoad {
		r.chooseEvent()
	}
	if r.brief {
		r.rounds, r.duration = compare.DefaultRounds, briefDuration
	}
	return r
}

// chooseSteadyLoad sets the measure function of a row whose load can run for any length of time.
func (r *row) chooseSteadyLoad() {
	bulk := produceLoad{partitions: loadPartitions, conns: 4, inFlight: 5, records: 63, size: 1024}
	switch r.load {
	case "produce-64k":
		r.measure, r.bulk = bulk.measure, true
	case "sustained":
		r.measure, r.bulk, r.nodes = bulk.measure, true, 1
	case "produce-100b":
		bulk.records, bulk.size = 150, 100
		r.measure, r.bulk = bulk.measure, true
	case "produce-lz4":
		bulk.lz4 = true
		r.measure, r.bulk = bulk.measure, true
	case "produce-one":
		bulk.records, bulk.size = 1, 100
		r.measure = bulk.measure
	case "produce-sync":
		r.measure = synchronousWrites(loadPartitions).measure
	case "slow-consumers":
		r.measure = measureSlowConsumers
	case "consume":
		r.measure, r.limit = measureConsume, consumeLimit
	case "small-writes":
		r.measure, r.limit = measureSmallWrites, writeLimit
	case "transactions":
		r.measure, r.limit = measureTransactions, transactionLimit
	case "latency":
		r.measure = measureLatency
	case "cold-read":
		r.measure = measureColdRead
	case "java-producer":
		r.measure, r.javaClients, r.bulk = measureJavaProducer, true, true
	case "java-group":
		r.measure, r.javaClients = measureJavaGroup, true
	default:
		if n := numberAfter(r.load, "bulk-"); n > 0 {
			bulk = bulkWrites(int32(n))
			r.measure, r.bulk, r.limit = bulk.measure, true, bulk.limit
		}
		if n := numberAfter(r.load, "produce-64k-"); n > 0 {
			bulk.partitions = int32(n)
			r.measure, r.bulk, r.limit = bulk.measure, true, bulk.limit
		}
		if n := numberAfter(r.load, "produce-sync-"); n > 0 {
			r.measure = synchronousWrites(int32(n)).measure
		}
	}
}

// chooseEvent sets the measure function of a row that times something which happens once.
func (r *row) chooseEvent() {
	r.duration = 10 * time.Second
	switch r.load {
	case "moves":
		r.measure = throttle(50e6).measureMoves
	case "moves-10mb":
		r.measure = throttle(10e6).measureMoves
	case "start-1", "start-10000":
		r.partitions, r.nodes, r.duration = numberAfter(r.load, "start-"), 1, 2*time.Second
		r.measure = restart(r.partitions).measure
	case "kill-broker", "kill-controller":
		r.measure = failover{controller: r.load == "kill-controller"}.measure
	case "silent-broker", "silent-controller":
		r.measure = failover{controller: r.load == "silent-controller", silent: true}.measure
		r.limit = silenceLimit
	case "kraft-snapshot":
		r.measure, r.bulk, r.limit = measureKRaftSnapshot, true, copyLimit
	case "saturated":
		r.measure, r.rounds, r.duration = measureSaturated, 1, 10*time.Minute
	}
	if n := numberAfter(r.load, "refill-"); n > 0 && r.nodes == 3 {
		r.measure, r.bulk, r.limit = refill(n).measure, true, copyLimit
	}
	if n := numberAfter(r.load, "partitions-"); n > 0 && n%partitionsPerTopic == 0 {
		r.measure, r.partitions = manyPartitions(n).measure, n
	}
	if n := numberAfter(r.load, "zk-takeover-"); n > 0 && n%partitionsPerTopic == 0 {
		r.measure, r.partitions, r.zooKeeper = takeover(n).measure, n, true
	}
}

// numberAfter returns the number that follows the prefix in name, or 0.
func numberAfter(name, prefix string) int {
	digits, ok := strings.CutPrefix(name, prefix)
	n, err := strconv.ParseInt(digits, 10, 32)
	if !ok || err != nil {
		return 0
	}
	return int(n)
}
