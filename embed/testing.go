package embed

import (
	"context"
	"time"
)

// startTimeout bounds a start in a test. It allows for a heavily overloaded machine.
const startTimeout = 2 * time.Minute

// TB is the part of testing.TB that this package uses.
type TB interface {
	Helper()
	Cleanup(func())
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Kafka is [StartKafka] for a test: an error fails the test, and the cluster is closed when the test ends.
func Kafka(t TB, opts ...Option) *Cluster {
	t.Helper()
	return startForTest(t, StartKafka, opts)
}

// ZooKeeper is [StartZooKeeper] for a test: an error fails the test, and the cluster is closed when the test
// ends.
func ZooKeeper(t TB, opts ...Option) *Cluster {
	t.Helper()
	return startForTest(t, StartZooKeeper, opts)
}

func startForTest(t TB, start func(context.Context, ...Option) (*Cluster, error), opts []Option) *Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	tail := new(logTail)
	c, err := start(ctx, append([]Option{Log(tail)}, opts...)...)
	if err != nil {
		t.Fatalf("%v\n%s", err, tail)
	}
	t.Cleanup(func() {
		log := tail.String()
		if err := c.Close(); err != nil {
			t.Errorf("%v", err)
		}
		if t.Failed() && log != "" {
			t.Logf("the servers' log ends with:\n%s", log)
		}
	})
	return c
}
