//go:build processes && linux

package registrybench

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const versions, clients, requestsPerClient = 100_000, 16, 4000

// text returns an Avro schema of 1 KiB.
func text(id int32) string {
	var fields []string
	for i := range 26 {
		fields = append(fields, fmt.Sprintf(`{"name":"field_%02d","type":"string"}`, i))
	}
	head := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[%s],"doc":"`, id, strings.Join(fields, ","))
	return head + strings.Repeat("x", 1022-len(head)) + `"}`
}

// get sends requests one after the other. The client shares the machine, so it avoids http.Client's cost.
func get(address string, count int, path func(i int) string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	for i := range count {
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path(i))
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", path(i), resp.Status)
		}
	}
	return nil
}

func BenchmarkRegistry(b *testing.B) {
	node := suite.New(b).NewKafka("node", launch.Kalda, 1)
	address := node.HTTPAddress()
	startAndGet := func(b *testing.B, path string) {
		suite.Must(b, node.Start())
		suite.Must(b, node.Await(func() error { return get(address, 1, func(int) string { return path }) }))
	}
	reportPeak := func(b *testing.B) {
		peak, err := node.PeakResidentKiB()
		suite.Must(b, err)
		b.ReportMetric(float64(peak)/1024, "peak-MiB")
	}
	cpu := func(b *testing.B) time.Duration {
		used, err := node.CPU()
		suite.Must(b, err)
		return used
	}
	suite.Must(b, node.ConfigureSingle("kalda.schema.registry.listener="+address+"\n"))
	startAndGet(b, "/subjects")
	client, err := node.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	suite.Must(b, err)
	var records []*kgo.Record
	for i := range int32(versions) {
		v := schemalog.Schema{
			Subject: fmt.Sprintf("topic-%d-value", i%10_000), Version: 1 + i/10_000, ID: i + 1,
			Text: text(i),
		}
		r := v.Record()
		records = append(records, &kgo.Record{Topic: schemalog.Topic, Key: r.Key, Value: r.Value})
	}
	suite.Must(b, client.ProduceSync(b.Context(), records...).FirstErr())
	client.Close()

	b.Run("load", func(b *testing.B) { // from the start of the process to the answer for the last id
		for b.Loop() {
			b.StopTimer()
			suite.Must(b, node.Stop(syscall.SIGTERM))
			b.StartTimer()
			startAndGet(b, fmt.Sprint("/schemas/ids/", versions))
		}
		b.ReportMetric(cpu(b).Seconds(), "server-cpu-s")
		reportPeak(b)
	})
	measure := func(b *testing.B, path func(i int) string) {
		before := cpu(b)
		var starts []int
		for i := range clients {
			starts = append(starts, i*requestsPerClient)
		}
		for b.Loop() {
			suite.Must(b, launch.Each(starts, func(start int) error {
				return get(address, requestsPerClient, func(i int) string { return path(start + i) })
			}))
		}
		requests := float64(b.N * clients * requestsPerClient)
		b.ReportMetric(float64((cpu(b)-before).Microseconds())/requests, "server-cpu-µs/request")
		b.ReportMetric(requests/b.Elapsed().Seconds(), "requests/s")
		reportPeak(b)
	}
	b.Run("look-ups", func(b *testing.B) {
		measure(b, func(i int) string { return fmt.Sprint("/schemas/ids/", 1+i*7919%versions) })
	})
	b.Run("empty", func(b *testing.B) { // what HTTP alone costs on this machine
		measure(b, func(int) string { return "/" })
	})
}

// BenchmarkUnused reports the median start and resident memory of a node whose registry is off, and of -baseline.
func BenchmarkUnused(b *testing.B) {
	node := suite.New(b).NewKafka("node", launch.Kalda, 1)
	suite.Must(b, node.ConfigureSingle(""))
	binaries := map[string]string{"off": ""}
	if *suite.Baseline != "" {
		binaries["baseline"] = *suite.Baseline
	}
	samples := map[string][]float64{}
	for b.Loop() {
		for range 10 {
			for name, binary := range binaries {
				node.Binary = binary
				began := time.Now()
				suite.Must(b, node.Launch())
				for !strings.Contains(node.Log(), "Kafka Server started") {
					suite.Must(b, node.Crashed())
					time.Sleep(200 * time.Microsecond)
				}
				samples[name+"-ms"] = append(samples[name+"-ms"], time.Since(began).Seconds()*1000)
				resident, err := node.ResidentKiB()
				suite.Must(b, err)
				samples[name+"-KiB"] = append(samples[name+"-KiB"], float64(resident))
				suite.Must(b, node.Stop(syscall.SIGTERM))
			}
		}
	}
	for unit, values := range samples {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}
