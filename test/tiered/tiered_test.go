//go:build processes

package tiered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/seaweedfs"
	"github.com/kalda/kalda/test/suite"
)

const (
	tieredTopic    = "tiered"
	localRetention = 1 << 20 // also the size of a segment
	recordBytes    = 4 << 10
)

// tieredCluster writes transactions to a tiered topic with a partition for each node, and reads them back.
type tieredCluster struct {
	*cluster.Cluster
	random    *rand.Rand
	clock     int64                // the timestamp of the latest record
	written   [cluster.Size][]sent // by partition, in the order of offsets
	storeRoot string               // the folder of a file store
	s3        string               // the address of an S3 store
	manifests []string             // all that were seen there
}

type sent struct {
	offset, timestamp int64
	committed         bool
}

func newTieredCluster(e *suite.Env, kind string) *tieredCluster {
	t := &tieredCluster{
		Cluster: cluster.New(e, kind), random: rand.New(rand.NewPCG(uint64(suite.Seed()), 0)),
		clock:     time.Now().Add(30 * time.Minute).UnixMilli(), // later than any marker, which has the broker's time
		storeRoot: filepath.Join(e.Work, "store"),
	}
	fmt.Fprintln(e.Out, "-seed", suite.Seed())
	suite.Must(e.T, os.Mkdir(t.storeRoot, 0o755))
	return t
}

func TestFileStore(t *testing.T) {
	c := newTieredCluster(suite.New(t), "kalda")
	c.checkStore("kalda.remote.storage.url=file://" + c.storeRoot + "\n")
}

func TestS3Store(t *testing.T) {
	c := newTieredCluster(suite.New(t), "kalda")
	c.s3 = seaweedfs.Start(c.Env)
	c.checkStore(s3Properties(c.s3))
}

// checkStore runs Kalda alone, with the settings for a store.
func (t *tieredCluster) checkStore(properties string) {
	e := t.Env
	_ = e.Check("three nodes start", func() error { return t.start(properties) }) &&
		e.Check("they take twelve times their local retention, in transactions", func() error { return t.write(12) }) &&
		e.Check("read_committed and look-ups by time are right", t.verify) &&
		e.Check("a replica is wiped, is restored and leads", func() error { return t.restart(t.Nodes[0], "kalda", true) }) &&
		e.Check("it serves the same", t.verify) &&
		e.Check("it copies what follows", func() error { return errors.Join(t.write(2), t.verify()) }) &&
		e.Check("deleting the topic empties the store", t.deleteTopic)
}

// TestMixed replaces Apache's nodes by Kalda and back, on the same properties. Apache compresses its copies.
func TestMixed(t *testing.T) { suite.Run(t, replaceNodes) }

func replaceNodes(e *suite.Env) error {
	t := newTieredCluster(e, "apache")
	writeAndVerify := func() error { return errors.Join(t.write(3), t.verify(), t.checkNoSegmentLost()) }
	ok := e.Check("three Apache nodes tier a topic", func() error {
		return errors.Join(t.start(aivenProperties(t.storeRoot)+
			"rsm.config.chunk.size=262144\nrsm.config.compression.enabled=true\n"), writeAndVerify())
	})
	for step, kind := range []string{"kalda", "kalda", "kalda", "apache", "apache", "apache"} {
		// The middle node of each turn loses its replicas, and restores them from both kinds' copies.
		n, wipe := t.Nodes[step%cluster.Size], step%cluster.Size == 1
		ok = ok && e.Check(fmt.Sprintf("node %d becomes %s (wiped: %v), leads, reads all and copies more", n.ID, kind, wipe),
			func() error { return errors.Join(t.restart(n, kind, wipe), t.verify(), writeAndVerify()) })
	}
	_ = ok && e.Check("Apache deletes both kinds' copies with the topic", t.deleteTopic)
	return nil
}

func (t *tieredCluster) start(store string) error {
	err := launch.Each(t.Nodes, func(n *launch.Kafka) error {
		n.Release = aivenJars
		err := cluster.ConfigureKRaft(n, t.StaticQuorum()+"broker.heartbeat.interval.ms=500\n"+tieringProperties+store)
		return errors.Join(err, n.Format(), n.Launch())
	})
	if err != nil {
		return err
	}
	if err := t.Await(t.InSync); err != nil {
		return err
	}
	size := new(fmt.Sprint(localRetention))
	return t.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, cluster.Size, cluster.Size, map[string]*string{
			"remote.storage.enable": new("true"), "segment.bytes": size, "local.retention.bytes": size,
		}, tieredTopic)
		return err
	})
}

func (t *tieredCluster) withAdmin(do func(context.Context, *kadm.Client) error) error {
	client, err := t.Nodes[0].NewClient()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Env.Ctx, launch.WaitLimit)
	defer cancel()
	return do(ctx, kadm.NewClient(client))
}

func (t *tieredCluster) restart(n *launch.Kafka, kind string, wipe bool) error {
	if err := n.Stop(syscall.SIGTERM); err != nil {
		return err
	}
	for p := 0; wipe && p < cluster.Size; p++ {
		if err := os.RemoveAll(filepath.Join(n.Data, fmt.Sprint(tieredTopic, "-", p))); err != nil {
			return err
		}
	}
	n.Kind = kind
	if err := n.Launch(); err != nil {
		return err
	}
	return t.Await(func() error { return errors.Join(t.InSync(), t.PreferredLeaders()) })
}

// write adds a number of segments to each partition, and waits until all but the last are only in the store.
// Two producers take turns, so their transactions overlap and span segments. A third of them are aborted.
func (t *tieredCluster) write(segments int) error {
	ctx, cancel := context.WithTimeout(t.Env.Ctx, launch.WaitLimit)
	defer cancel()
	var producers [2]*kgo.Client
	var open [2][]*kgo.Record
	for i := range producers {
		client, err := t.Nodes[0].NewClient(kgo.TransactionalID(fmt.Sprint("tiered-", i)),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(64<<10), kgo.TransactionTimeout(time.Minute))
		if err != nil {
			return err
		}
		defer client.Close()
		producers[i] = client
	}
	for left, turn := segments*localRetention/recordBytes, 0; left > 0 || len(open[0])+len(open[1]) > 0; turn++ {
		i := turn % 2
		if len(open[i]) > 0 {
			if err := t.endTransaction(ctx, producers[i], open[i]); err != nil {
				return err
			}
			open[i] = nil
		}
		if count := min(left, 1+t.random.IntN(120)); count > 0 {
			open[i], left = t.newRecords(count), left-count
			if err := errors.Join(producers[i].BeginTransaction(),
				producers[i].ProduceSync(ctx, open[i]...).FirstErr()); err != nil {
				return err
			}
		}
	}
	return t.Await(t.checkLocalSize)
}

func (t *tieredCluster) newRecords(perPartition int) (records []*kgo.Record) {
	for i := range int32(perPartition * cluster.Size) {
		t.clock += 2
		records = append(records, &kgo.Record{
			Topic: tieredTopic, Partition: i % cluster.Size, Timestamp: time.UnixMilli(t.clock), Value: valueAt(t.clock),
		})
	}
	return records
}

func valueAt(timestamp int64) []byte {
	return []byte(strings.Repeat(fmt.Sprintf("%15d,", timestamp), recordBytes/16))
}

func (t *tieredCluster) endTransaction(ctx context.Context, producer *kgo.Client, records []*kgo.Record) error {
	commit := t.random.IntN(3) > 0
	for _, r := range records {
		t.written[r.Partition] = append(t.written[r.Partition], sent{r.Offset, r.Timestamp.UnixMilli(), commit})
	}
	return producer.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// checkLocalSize allows for the local retention, the segment that completes it, and the active one.
func (t *tieredCluster) checkLocalSize() error {
	for _, n := range t.Nodes {
		for p := range cluster.Size {
			segments, err := n.PartitionFiles(fmt.Sprint(tieredTopic, "-", p), ".log")
			if err != nil || len(segments) > 3 || strings.HasSuffix(segments[0], "/00000000000000000000.log") {
				return errors.Join(err, fmt.Errorf("node %d still has %v", n.ID, segments))
			}
		}
	}
	return nil
}

func (t *tieredCluster) verify() error { return errors.Join(t.verifyRecords(), t.verifyTimes()) }

func (t *tieredCluster) verifyRecords() error {
	var want [cluster.Size][]sent
	left := 0
	for p, all := range t.written {
		want[p] = slices.DeleteFunc(slices.Clone(all), func(s sent) bool { return !s.committed })
		left += len(want[p])
	}
	client, err := t.Nodes[0].NewClient(kgo.ConsumeTopics(tieredTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxPartitionBytes(300<<10),
		kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Env.Ctx, launch.WaitLimit)
	defer cancel()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("%d records were not delivered: %w", left, fetches.Err())
		}
		for _, r := range fetches.Records() {
			got, next := sent{r.Offset, r.Timestamp.UnixMilli(), true}, want[r.Partition]
			if len(next) == 0 || got != next[0] || string(r.Value) != string(valueAt(got.timestamp)) {
				return fmt.Errorf("partition %d delivers %+v in place of %+v", r.Partition, got, next[:min(1, len(next))])
			}
			want[r.Partition], left = next[1:], left-1
		}
	}
	return nil
}

// verifyTimes looks up the times of random records, and those just before.
func (t *tieredCluster) verifyTimes() error {
	for range 10 {
		ts := t.written[0][t.random.IntN(len(t.written[0]))].timestamp - t.random.Int64N(2)
		err := t.Await(func() error {
			return t.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
				listed, err := admin.ListOffsetsAfterMilli(ctx, ts, tieredTopic)
				if err = errors.Join(err, listed.Error()); err != nil {
					return err
				}
				for p, all := range t.written {
					want := slices.IndexFunc(all, func(s sent) bool { return s.timestamp >= ts })
					if got := listed[tieredTopic][int32(p)]; want >= 0 && got.Offset != all[want].offset {
						return fmt.Errorf("partition %d has time %d at %+v, not at %+v", p, ts, got, all[want])
					}
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *tieredCluster) listManifests() []string {
	found, _ := filepath.Glob(filepath.Join(t.storeRoot, "cluster", tieredTopic+"-*", "*", "*.rsm-manifest"))
	return found
}

func (t *tieredCluster) checkNoSegmentLost() error {
	now := t.listManifests()
	for _, name := range t.manifests {
		if !slices.Contains(now, name) {
			return fmt.Errorf("%s was deleted", name)
		}
	}
	if len(now) == len(t.manifests) {
		return errors.New("the store has no new segment")
	}
	t.manifests = now
	return nil
}

func (t *tieredCluster) deleteTopic() error {
	if objects, err := t.countObjects(); err != nil || objects == 0 {
		return errors.Join(err, errors.New("the store has no objects to delete"))
	}
	err := t.withAdmin(func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.DeleteTopic(ctx, tieredTopic)
		return err
	})
	return errors.Join(err, t.Await(func() error {
		objects, err := t.countObjects()
		if err == nil && objects > 0 {
			err = fmt.Errorf("%d objects are left", objects)
		}
		return err
	}))
}

func (t *tieredCluster) countObjects() (n int, err error) {
	if t.s3 != "" {
		return seaweedfs.CountObjects(t.Env, t.s3)
	}
	err = filepath.WalkDir(t.storeRoot, func(_ string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			n++
		}
		return err
	})
	return n, err
}
