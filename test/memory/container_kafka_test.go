//go:build processes

package memory

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/memory/workload"
	"github.com/kalda/kalda/test/suite"
)

// startConfined starts a node in a control group. The context ends if the node dies.
func startConfined(t *testing.T, settings ...string) (context.Context, *launch.Kafka) {
	e := suite.New(t)
	k := e.NewKafka("node", launch.Kalda, 1)
	settings = append(settings, workload.Settings(filepath.Join(k.Dir, "remote"))...)
	settings = append(settings, "kalda.http.listener="+k.HTTPAddress())
	suite.Must(t, k.ConfigureSingle(strings.Join(settings, "\n")))
	k.Binary = confine(e, k.Process)
	suite.Must(t, k.Start())
	ctx, cancel := context.WithCancel(e.Ctx)
	go func() {
		defer cancel()
		for k.Running() {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return ctx, k
}

func TestContainer_Workload(t *testing.T) {
	ctx, k := startConfined(t)
	err := workload.Run(ctx, workload.Config{
		Bootstrap: k.Address(), HTTP: k.HTTPAddress(), Short: testing.Short(), Logf: t.Logf,
	})
	checkSurvival(t, k.Process)
	suite.Must(t, err)
}

// Many producers send batches that decompress to 12 MB, which the node recompresses and compacts. Its
// settings ask for far more memory than it has.
func TestContainer_LargeBatches(t *testing.T) {
	const producers, records = 21, 12
	ctx, k := startConfined(t, "log.cleaner.threads=8", "log.cleaner.dedupe.buffer.size=1073741824",
		"log.cleaner.io.buffer.size=268435456", "queued.max.request.bytes=1073741824",
		"kalda.memory.limit=4294967296")
	configs := map[string]*string{
		"compression.type": new("zstd"), "compression.zstd.level": new("19"), "cleanup.policy": new("compact"),
		"segment.ms": new("1"),
	}
	suite.Must(t, k.WithClient(func(ctx context.Context, c *kgo.Client) error {
		_, err := kadm.NewClient(c).CreateTopic(ctx, 4, 1, configs, "t")
		return err
	}))
	codecs := []kgo.CompressionCodec{kgo.GzipCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	value, errs := make([]byte, 1_000_000), make([]error, producers)
	var wg sync.WaitGroup
	for i := range producers {
		client, err := k.NewClient(kgo.ProducerBatchCompression(codecs[i%len(codecs)]),
			kgo.ProduceRequestTimeout(10*time.Minute), // A retry would only join the queue again.
			kgo.ProducerBatchMaxBytes(16<<20), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		suite.Must(t, err)
		var batch []*kgo.Record
		for n := range records { // The first key is repeated, so the cleaner rewrites each batch.
			key := fmt.Append(nil, i, max(n, 1))
			batch = append(batch, &kgo.Record{
				Topic: "t", Partition: int32(i % 4), Key: key, Value: value,
				Timestamp: time.Now().Add(time.Duration(i) * time.Second),
			})
		}
		wg.Go(func() {
			defer client.Close()
			errs[i] = client.ProduceSync(ctx, batch...).FirstErr()
		})
	}
	wg.Wait()
	checkSurvival(t, k.Process)
	suite.Must(t, errs...)
}
