//go:build processes && linux

package console

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/test/suite"
)

var benchTopics = flag.Int("topics", 100, "topics of the benchmark, each with 100 partitions and 10 groups")

// BenchmarkPages loads three nodes with 10,000 partitions of three replicas, and 1,000 groups that lag in ten
// partitions each. Nothing is cached, and the first request counts toward max-ms.
func BenchmarkPages(b *testing.B) {
	nodes := startKafka(b, 3, "broker.session.timeout.ms=60000")
	client := newClient(b, nodes[0])
	for i := range *benchTopics {
		createTopic(b, client, fmt.Sprint("topic-", i), 100)
	}
	for range 2 {
		var records []*kgo.Record
		for i := range *benchTopics * 100 {
			records = append(records, &kgo.Record{
				Topic: fmt.Sprint("topic-", i/100), Partition: int32(i % 100), Value: make([]byte, 100),
			})
		}
		suite.Must(b, client.ProduceSync(b.Context(), records...).FirstErr())
	}
	for i := range *benchTopics * 10 {
		commit(b, client, fmt.Sprint("group-", i), fmt.Sprint("topic-", i/10), i%10*10, slices.Repeat([]int64{1}, 10)...)
	}
	awaitReady(b, nodes)
	for _, page := range [][3]string{
		{"overview", "/", "group-0"},
		{"topics", "/topics", "topic-0"},
		{"topic", "/topics/topic-0", "group-9"},
		{"records", "/topics/topic-0/records", "binary"},
		{"groups", "/groups", "group-0"},
		{"group", "/group?name=group-0", "topic-0"},
		{"scrape", "/metrics", "kalda_consumergroup_lag_complete 1"},
	} {
		measure(b, page[0], nodes[0].url+page[1], page[2])
	}
	measureDoctor(b, nodes[0], fmt.Sprintf("3 brokers, %d topics", *benchTopics+1))
	if n := strings.Count(strings.Join(scrape(b, nodes), ""), "\nkafka_consumergroup_lag_seconds{"); n != *benchTopics*100 {
		b.Errorf("%d partitions have their lag in seconds", n)
	}
	suite.Must(b, nodes[2].Signal(syscall.SIGSTOP))
	measure(b, "overview-with-a-paused-broker", nodes[0].url, ">unreachable<")
	measure(b, "scrape-with-a-paused-broker", nodes[0].url+"/metrics", "kafka_log_log_size{")
}

// measureDoctor times the whole command, which must take less than five seconds.
func measureDoctor(b *testing.B, node server, want string) {
	b.Run("doctor", func(b *testing.B) {
		var slowest time.Duration
		for b.Loop() {
			start := time.Now()
			// Its exit code also depends on the free space of this machine.
			out, _ := node.Env.Output(node.Dir, nil, node.Env.Kalda, "doctor", "-v", "--bootstrap-server", node.addr)
			slowest = max(slowest, time.Since(start))
			if !strings.Contains(out, want) || strings.Contains(out, "check-incomplete") {
				b.Fatalf("the answer is incomplete: %s", out)
			}
		}
		b.ReportMetric(float64(slowest.Milliseconds()), "max-ms")
		if slowest > 5*time.Second {
			b.Errorf("the doctor took %v", slowest)
		}
	})
}

func measure(b *testing.B, name, url, want string) {
	b.Run(name, func(b *testing.B) {
		var slowest time.Duration
		for b.Loop() {
			start := time.Now()
			body, err := get(url)
			slowest = max(slowest, time.Since(start))
			if suite.Must(b, err); !strings.Contains(body, want) ||
				!strings.Contains(name, "paused") && strings.Contains(body, `id="warnings"`) {
				b.Fatalf("the answer is incomplete: %.2000s", body)
			}
		}
		b.ReportMetric(float64(slowest.Milliseconds()), "max-ms")
	})
}

// BenchmarkUnusedConsole compares the median resident memory of idle nodes with and without the console.
func BenchmarkUnusedConsole(b *testing.B) {
	var on, off []server
	for b.Loop() {
		on, off = append(on, startKafka(b, 1)...), append(off, startKafka(b, 1, "kalda.console.enable=false")...)
	}
	time.Sleep(5 * time.Second)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(medianResidentKiB(b, on), "on-KiB")
	b.ReportMetric(medianResidentKiB(b, off), "off-KiB")
}

func medianResidentKiB(b *testing.B, servers []server) float64 {
	sizes := make([]float64, len(servers))
	for i, s := range servers {
		sizes[i] = kibibytes(b, s.ResidentKiB)
	}
	slices.Sort(sizes)
	return sizes[len(sizes)/2]
}

func kibibytes(b *testing.B, read func() (int64, error)) float64 {
	kib, err := read()
	suite.Must(b, err)
	return float64(kib)
}

// BenchmarkSearch finds one record among a million of about 200 bytes, in the page cache. MB/s counts keys and
// values before compression. added-MiB is the node's peak resident memory over that before the first search.
func BenchmarkSearch(b *testing.B) {
	for _, codec := range []struct {
		name string
		kgo.CompressionCodec
	}{{"plain", kgo.NoCompression()}, {"lz4", kgo.Lz4Compression()}, {"zstd", kgo.ZstdCompression()}} {
		b.Run(codec.name, func(b *testing.B) {
			node := startKafka(b, 1)[0]
			client := newClient(b, node, kgo.ProducerBatchCompression(codec.CompressionCodec))
			b.SetBytes(fillMillion(b, client, 140, jsonEvent, &kgo.Record{Value: []byte(`{"customer":"needle"}`)}))
			suite.Must(b, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", node.Pid()), []byte("5"), 0)) // Resets VmHWM.
			before := kibibytes(b, node.ResidentKiB)
			for b.Loop() {
				body, err := get(node.url + `/topics/events/search?value="customer":"needle"`)
				if suite.Must(b, err); !strings.Contains(body, "1 record found, newest first. Read 1,000,000 ") {
					b.Fatalf("the answer is incomplete: %s", body)
				}
			}
			b.ReportMetric((kibibytes(b, node.PeakResidentKiB)-before)/1024, "added-MiB")
		})
	}
}

// BenchmarkDecodingSearch finds one Avro record by a field, among a million of ten values each. MB/s counts
// keys and values as they are stored, and must reach 50.
func BenchmarkDecodingSearch(b *testing.B) {
	for _, padding := range []int{40, 140} {
		b.Run(fmt.Sprint(60+padding, "-bytes"), func(b *testing.B) {
			registry := porttest.Addr(b)
			node := startKafka(b, 1, "kalda.schema.registry.listener="+registry, "offsets.topic.replication.factor=1")[0]
			id := register(b, registry, "events-value", fmt.Sprintf(orderSchema, ""))
			client := newClient(b, node, kgo.ProducerBatchCompression(kgo.NoCompression()))
			encode := func(i int64, customer, note string) []byte { return avroOrder(id, i, customer, note) }
			size := fillMillion(b, client, padding, encode, &kgo.Record{Value: encode(0, "needle", "")})
			b.SetBytes(size)
			for b.Loop() {
				body, err := get(node.url + "/topics/events/search?field=customer.name=needle")
				if suite.Must(b, err); !strings.Contains(body, "1 record found, newest first. Read 1,000,000 ") ||
					strings.Contains(body, `id="warnings"`) {
					b.Fatalf("the answer is incomplete: %s", body)
				}
			}
			if rate := float64(size) * float64(b.N) / 1e6 / b.Elapsed().Seconds(); rate < 50 {
				b.Errorf("the search read %.0f MB/s", rate)
			}
		})
	}
}
