//go:build long

package destination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

var (
	origin = tags.MirrorSource{Cluster: "source", Topic: "t", TopicID: [16]byte{7}}
	target = Target{Partition: ident.TopicPartition{Topic: "t"}, Source: origin}

	oneBroker    = clustertest.Config{Combined: 1, Properties: quickTasks}
	threeBrokers = clustertest.Config{Controllers: 1, Brokers: 3, Properties: quickTasks}
	quickTasks   = []string{"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1", "log.cleaner.backoff.ms=1000"}
)

// fixture is a destination whose tests copy to t-0.
type fixture struct {
	*clustertest.Cluster
	t   *testing.T
	ctx context.Context
	w   *Writer
	end int64
}

func run(t *testing.T, config clustertest.Config, test func(*testing.T, *fixture)) {
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		test(t, &fixture{Cluster: c, t: t, ctx: t.Context(), w: New(c.Client())})
	})
}

func (f *fixture) is(err, want error) {
	f.t.Helper()
	if !errors.Is(err, want) {
		f.t.Fatalf("got %v, want %v", err, want)
	}
}

func (f *fixture) prints(got any, want string) {
	f.t.Helper()
	if fmt.Sprint(got) != want {
		f.t.Fatalf("got %v, want %s", got, want)
	}
}

func topicWith(settings ...string) Topic {
	t := Topic{Name: "t", Source: origin, Partitions: 1, ReplicationFactor: 3, Configs: map[string]string{}}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		t.Configs[key] = value
	}
	return t
}

func (f *fixture) ensure(t Topic) TopicResult { return f.w.Ensure(f.ctx, []Topic{t})[0] }

func (f *fixture) create(settings ...string) {
	f.t.Helper()
	f.is(f.ensure(topicWith(settings...)).Err, nil)
}

func (f *fixture) try(a Append) Result {
	a.Target = target
	return f.w.Append(f.ctx, []Append{a})[0]
}

func (f *fixture) copy(logStart int64, batches ...[]byte) Result {
	f.t.Helper()
	r := f.try(Append{End: f.end, Batches: slices.Concat(batches...), LogStart: logStart})
	f.is(r.Err, nil)
	f.end = r.End
	return r
}

func (f *fixture) mirrors() []Mirror {
	f.t.Helper()
	mirrors, err := f.w.Mirrors(f.ctx, nil)
	f.is(err, nil)
	return mirrors
}

func (f *fixture) promote(mirrors []Mirror) int {
	f.t.Helper()
	f.is(f.w.Seal(f.ctx, mirrors), nil)
	aborted, err := f.w.AbortOpen(f.ctx, mirrors)
	f.is(err, nil)
	f.is(f.w.Release(f.ctx, mirrors), nil)
	return aborted
}

// reads waits until a read_committed consumer sees these records, as offset=value.
func (f *fixture) reads(want string) {
	f.t.Helper()
	f.Eventually(func(context.Context) error {
		var got []string
		for _, r := range f.Records("t", 0) {
			got = append(got, fmt.Sprintf("%d=%s", r.Offset, r.Value))
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("read %v, want %s", got, want)
		}
		return nil
	})
}

func (f *fixture) segments(n *clustertest.Node) (paths []string) {
	entries, err := n.Disk.ReadDir("/data/t-0")
	f.is(err, nil)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			paths = append(paths, "/data/t-0/"+e.Name())
		}
	}
	return paths
}
