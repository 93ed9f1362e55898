package sim

import (
	"errors"
	"runtime/debug"
	"testing"
)

func TestKafka(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the heap is tiny, and collections would take half the time
	first, last := uint64(1), *seedsFlag
	var trace func(string, ...any)
	if *seedFlag != 0 {
		first, last, trace = *seedFlag, *seedFlag, t.Logf
	}
	var events, writes, transactions, elections int
	for seed := first; seed <= last; seed++ {
		k := &Kafka{Seed: seed, Trace: trace}
		if err := k.Run(); err != nil {
			t.Errorf("%v\nrepeat: go test ./internal/sim -run 'TestKafka$' -sim.seed=%d", err, seed)
		}
		events, writes, transactions = events+k.seq, writes+k.history.writes, transactions+len(k.history.transactions)
		for _, p := range k.history.partitions {
			elections += len(p.ledEpochs)
		}
	}
	t.Logf("%d events, %d writes, %d transactions, %d leader epochs", events, writes, transactions, elections)
}

func TestKafkaSameSeedSameRun(t *testing.T) {
	for seed := range uint64(5) {
		a, b := &Kafka{Seed: seed}, &Kafka{Seed: seed, Trace: func(string, ...any) {}}
		if err := errors.Join(a.Run(), b.Run()); err != nil || a.describe() != b.describe() {
			t.Errorf("seed %d: %v\n%s\n%s", seed, err, a.describe(), b.describe())
		}
	}
}

// Each invariant must be the first to catch some planted bug.
func TestKafkaCanaries(t *testing.T) {
	for invariant, canary := range map[kafkaInvariant]KafkaCanary{
		oneLeaderPerEpoch:  PublishUncommittedMetadata,
		committedLogsAgree: SkipTruncation,
		electableComplete:  ClaimCleanShutdown,
		ackedIsCommitted:   AckAfterResigning,
		onceAndInOrder:     ForgetProducers,
		noAbortedReads:     ReadPastLastStable,
		atomicTransactions: SendMarkersEarly,
		transactionsEnd:    SkipVerification,
		recovers:           DropISRChanges,
	} {
		t.Run(string(invariant), func(t *testing.T) {
			for seed := range uint64(1000) {
				if errors.Is((&Kafka{Seed: seed, Canary: canary}).Run(), invariant) {
					t.Logf("caught with seed %d", seed)
					return
				}
			}
			t.Error("the planted bug was not caught")
		})
	}
}
