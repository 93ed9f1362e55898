//go:build processes

package tiered

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/seaweedfs"
	"github.com/kalda/kalda/test/suite"
)

// The benchmark of tiered storage is here because it needs these tests' jars and servers. It prints
// figures, and fails only if a step does. bench/README.md describes the method.
const (
	benchBytes    = 512 << 20
	benchRecord   = 1 << 10
	benchSegment  = 64 << 20
	benchRounds   = 5
	benchWarmUps  = 30 // unmeasured reads, for the JVM's compiler
	benchLatency  = 50 * time.Millisecond
	benchSettings = tieringProperties + `rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
`
)

// benchNode is a single node with a topic that is wholly in remote storage.
type benchNode struct {
	*launch.Kafka
	name  string
	rates []float64
}

func TestSpeed(t *testing.T) { suite.Run(t, measureSpeed) }

func measureSpeed(e *suite.Env) error {
	dir, s3 := e.Work, seaweedfs.Start(e)
	slowS3, stopProxy, err := startDelayingProxy(s3)
	if err != nil {
		return err
	}
	defer stopProxy()
	var nodes []*benchNode
	// The plug-in's chunk size is the one that its manual recommends. Its chunk cache is off by default.
	const chunks = "rsm.config.chunk.size=4194304\n"
	for _, side := range []struct{ name, kind, store string }{
		{"Apache, folder", "apache", aivenProperties(filepath.Join(dir, "0")) + chunks},
		{"Kalda, folder", "kalda", aivenProperties(filepath.Join(dir, "1")) + chunks},
		{"Kalda, S3", "kalda", s3Properties(s3)},
		{"Kalda, S3 with 50 ms added", "kalda", s3Properties(slowS3)},
		{"Kalda, local log", "kalda", ""},
	} {
		if testing.Short() && strings.Contains(side.name, "S3") {
			continue
		}
		n := e.NewKafka(fmt.Sprint(len(nodes)), side.kind, 1)
		n.Release, n.JVM = aivenJars, launch.FullJVM
		suite.Must(e.T, n.ConfigureSingle(benchSettings+side.store), n.Start())
		nodes = append(nodes, &benchNode{Kafka: n, name: side.name})
		if side.store == "" { // It shows what the consumer itself can take.
			_, err = produceTopic(n, tieredTopic)
		} else {
			err = fillRemoteTopic(n)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", side.name, err)
		}
	}
	e.Check("remote reads", func() error { return measureRemoteReads(e, nodes) })
	if !testing.Short() {
		e.Check("produce", func() error { return errors.Join(nodes[1].measureProduce(e), nodes[2].measureProduce(e)) })
	}
	return nil
}

func startDelayingProxy(target string) (address string, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 32}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(benchLatency)
			proxy.ServeHTTP(w, r)
		})}
	go func() { _ = server.Serve(listener) }()
	return listener.Addr().String(), func() { _ = server.Close() }, nil
}

// produceTopic creates a topic, writes benchBytes to it, and returns the rate in MB/s.
func produceTopic(n *launch.Kafka, topic string, configs ...string) (float64, error) {
	client, err := n.NewClient(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	settings := map[string]*string{"segment.bytes": new(fmt.Sprint(benchSegment))}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		settings[key] = &value
	}
	if _, err := kadm.NewClient(client).CreateTopic(n.Env.Ctx, 1, 1, settings, topic); err != nil {
		return 0, err
	}
	value := make([]byte, benchRecord)
	_, _ = rand.Read(value)
	if err := client.ProduceSync(n.Env.Ctx, kgo.SliceRecord(value)).FirstErr(); err != nil {
		return 0, err
	}
	var first kgo.FirstErrPromise
	began := time.Now()
	for range benchBytes/benchRecord - 1 {
		client.Produce(n.Env.Ctx, kgo.SliceRecord(value), first.Promise())
	}
	err = first.Err()
	return benchBytes / 1e6 / time.Since(began).Seconds(), err
}

func fillRemoteTopic(n *launch.Kafka) error {
	if _, err := produceTopic(n, tieredTopic, "remote.storage.enable=true", "local.retention.ms=1000"); err != nil {
		return err
	}
	return awaitOnlyRemote(n, tieredTopic)
}

func awaitOnlyRemote(n *launch.Kafka, topic string) error {
	return n.Await(func() error {
		segments, err := n.PartitionFiles(topic+"-0", ".log")
		if err == nil && !strings.HasSuffix(segments[0], fmt.Sprintf("/%020d.log", benchBytes/benchRecord)) {
			err = fmt.Errorf("%s is still local", segments[0])
		}
		return err
	})
}

// readTopic returns the rate of one consumer in MB/s. The topic is 16 times Kalda's cache, so no read finds
// what the one before has left.
func readTopic(n *launch.Kafka) (float64, error) {
	client, err := n.NewClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		tieredTopic: {0: kgo.NewOffset().At(0)},
	}))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(n.Env.Ctx, launch.WaitLimit)
	defer cancel()
	began := time.Now()
	for left := benchBytes / benchRecord; left > 0; {
		fetches := client.PollFetches(ctx)
		if left -= fetches.NumRecords(); fetches.Err() != nil {
			return 0, fetches.Err()
		}
	}
	return benchBytes / 1e6 / time.Since(began).Seconds(), nil
}

func measureRemoteReads(e *suite.Env, nodes []*benchNode) error {
	for round := -benchWarmUps; round < benchRounds; round++ {
		for _, n := range nodes {
			if round < 0 && n.Kind == "kalda" {
				continue
			}
			rate, err := readTopic(n.Kafka)
			if err != nil {
				return fmt.Errorf("%s: %w", n.name, err)
			}
			if round >= 0 {
				n.rates = append(n.rates, rate)
			}
		}
	}
	for _, n := range nodes {
		kib, err := n.ResidentKiB()
		if err != nil {
			return err
		}
		fmt.Fprintf(e.Out, "ok %s: %.0f MB/s of %.0f, %.2f times Apache's; %d MiB resident\n", n.name, median(n.rates),
			n.rates, median(n.rates)/median(nodes[0].rates), kib>>10)
	}
	return nil
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// measureProduce alternates between a topic that is copied while it is written, and one that is not tiered.
func (n *benchNode) measureProduce(e *suite.Env) error {
	var plain, tiered []float64
	for round := range benchRounds {
		syscall.Sync()
		rate, err := produceTopic(n.Kafka, fmt.Sprint("plain-", round), "retention.ms=1000")
		if err = errors.Join(err, awaitOnlyRemote(n.Kafka, fmt.Sprint("plain-", round))); err != nil {
			return err
		}
		syscall.Sync()
		topic := fmt.Sprint("tiered-", round)
		tieredRate, err := produceTopic(n.Kafka, topic, "remote.storage.enable=true", "local.retention.ms=1000")
		if err = errors.Join(err, awaitOnlyRemote(n.Kafka, topic)); err != nil {
			return err
		}
		plain, tiered = append(plain, rate), append(tiered, tieredRate)
	}
	fmt.Fprintf(e.Out, "ok %s: produce at %.0f MB/s tiered, %.0f not: %.2f\n", n.name, tiered, plain,
		median(tiered)/median(plain))
	return nil
}
