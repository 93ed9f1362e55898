//go:build long

package modeltest

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

var (
	firstSeed = flag.Uint64("model.seed", 1, "the first seed")
	seeds     = flag.Uint64("model.seeds", 2, "the number of seeds")
)

// run is the test of one seed.
type run struct {
	model
	t      *testing.T
	random *rand.Rand
	counts map[string]int

	source, destination *clustertest.Cluster
	// The clients last for one step.
	admin              *kadm.Client
	producer, restorer *kgo.Client

	names          int  // used for values and prefixes
	chainIsDamaged bool // since the last full backup
	settingChanged bool // since the last backup
}

func TestBackupsRestoreTheModel(t *testing.T) {
	config := clustertest.Config{Combined: 1, Brokers: 1, Properties: []string{
		"log.retention.ms=-1", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0",
		"log.cleaner.backoff.ms=1000", "offsets.retention.minutes=1000000",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
	}}
	counts := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
				r := &run{t: t, random: rand.New(rand.NewPCG(seed, 0)), counts: counts, source: c}
				r.run()
			})
		})
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%7d %s", counts[name], name)
	}
	if counts["seeds"] >= 2 {
		checkCounts(t, counts)
	}
}

// checkCounts fails a test that has passed because too little happened.
func checkCounts(t *testing.T, counts map[string]int) {
	for name, perSeed := range map[string]int{
		"hours": 7 * 24, "verifications passed": 20, "verifications failed": 1, "backups failed": 1,
		"backups pruned": 3, "transactions during a backup": 5, "restores by id": 20, "restores to a time": 40,
		"partitions compared": 400, "partitions with records after the base": 20,
		"partitions that were compacted": 20, "partitions with a log start": 20,
	} {
		if want := perSeed * counts["seeds"]; counts[name] < want {
			t.Errorf("%s: %d, want at least %d", name, counts[name], want)
		}
	}
}

func (r *run) run() {
	r.destination = clustertest.New(r.t, clustertest.Config{
		Combined: 1, ClusterID: "b3RoZXItY2x1c3Rlci1pZA", Properties: []string{"offsets.topic.num.partitions=1"},
	})
	r.connect()
	r.createTopics()
	r.backUpIdle()
	operations := slices.Concat(
		slices.Repeat([]func(){r.backUpIdle, r.backUpUnderLoad, r.prune}, 4),
		slices.Repeat([]func(){r.backUpInTransaction, r.backUpAndDie, r.backUpInFull}, 2),
		[]func(){r.backUpWithoutABroker, r.pruneAndDie, r.damagePack},
	)
	for _, i := range r.random.Perm(len(operations)) {
		r.useCluster()
		r.passHours(1 + r.random.IntN(20))
		r.useCluster()
		operations[i]()
		r.checkBackups()
	}
	r.counts["seeds"]++
}

func (r *run) connect() {
	r.admin = r.source.Admin()
	r.producer = r.source.Producer(kgo.TransactionalID(group))
	r.restorer = r.destination.Client()
}

func (r *run) disconnect() {
	r.admin.Close()
	r.producer.Close()
	r.restorer.Close()
}

// passHours stops all nodes meanwhile, because their timers would take most of the test's real time.
func (r *run) passHours(hours int) {
	r.disconnect()
	r.destination.Nodes[0].Kill()
	r.destination.Nodes[0].Wipe()
	for _, node := range slices.Backward(r.source.Nodes) {
		node.Stop()
	}
	time.Sleep(time.Duration(hours) * time.Hour)
	r.counts["hours"] += hours
	r.source.Start()
	r.destination.Start()
	r.connect()
}

func (r *run) newName() string {
	r.names++
	return fmt.Sprint("n", r.names)
}

func (r *run) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Log(time.Now().UTC().Format(time.StampMilli), fmt.Sprintf(format, args...))
}

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func choose[T any](r *run, options ...T) T { return options[r.random.IntN(len(options))] }
