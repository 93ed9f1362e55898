package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// Both kinds look for logs to compact every 100 ms.
const cleanerSettings = "log.cleaner.backoff.ms=100\n"

var codecs = []string{"none", "lz4"}

// measureCompaction fills topics once, without compacting them. In each round, each server then compacts a copy.
func measureCompaction(env *launch.Env) error {
	source := env.NewKafka("source", launch.Kalda, 1)
	err := errors.Join(source.ConfigureSingle(settings), source.Start())
	for _, codec := range codecs {
		records := cmp.Or(*size, 256) << 20 / 210
		err = errors.Join(err, fill(source, codec+"-warmup", codec, records/4), fill(source, codec, codec, records))
	}
	err = errors.Join(err, source.Stop(syscall.SIGTERM))
	for i := 0; err == nil && i < *rounds*len(kinds); i++ {
		n := env.NewKafka("copy", kinds[i%len(kinds)], 1)
		n.JVM = "-Xms512m -Xmx1g"
		err = errors.Join(os.CopyFS(n.Data, os.DirFS(source.Data)), n.ConfigureKRaft(launch.StaticQuorum(n)+cleanerSettings+settings),
			n.Start(), compactCopy(n, 1+i/len(kinds)), n.Stop(syscall.SIGTERM), os.RemoveAll(n.Data))
	}
	return err
}

func runTool(n *launch.Kafka, format string, args ...any) error {
	command := append([]string{n.Env.Kalda}, strings.Fields(fmt.Sprintf(format, args...))...)
	return n.Env.Run("", nil, slices.Insert(command, 2, "--bootstrap-server", n.Address())...)
}

// fill creates a topic with ten records for each key. Its dirty ratio of 1 is never exceeded.
func fill(n *launch.Kafka, topic, codec string, records int) error {
	return errors.Join(
		runTool(n, "kafka-topics --create --topic %s --partitions 1 --config cleanup.policy=compact "+
			"--config segment.bytes=16777216 --config min.cleanable.dirty.ratio=1.0", topic),
		runTool(n, "kafka-producer-perf-test --topic %s --num-records %d --record-size 200 --throughput -1 "+
			"--record-key-range %d --key-distribution random --random-seed 7 "+
			"--command-property compression.type=%s batch.size=16384 linger.ms=5", topic, records, records/10, codec))
}

// compactCopy compacts the smaller topics for the JVM's compiler, and then measures the others one by one.
func compactCopy(n *launch.Kafka, round int) error {
	for _, codec := range codecs {
		if _, _, err := compact(n, codec+"-warmup"); err != nil {
			return err
		}
	}
	time.Sleep(2 * time.Second)
	for _, codec := range codecs {
		before := closedSegmentBytes(n, codec)
		took, cpu, err := compact(n, codec)
		if err != nil {
			return err
		}
		report(round, n, "compaction-"+codec+"-bytes", before, "B")
		report(round, n, "compaction-"+codec+"-time", took.Seconds()*1e3, "ms")
		report(round, n, "compaction-"+codec+"-cpu", cpu.Seconds()*1e3, "ms")
		report(round, n, "compaction-"+codec+"-kept", closedSegmentBytes(n, codec), "B")
	}
	return nil
}

// compact makes a topic due, and measures until the cleaner's checkpoint reaches the active segment.
func compact(n *launch.Kafka, topic string) (took, cpu time.Duration, _ error) {
	before, err := n.CPU()
	if err := errors.Join(err, runTool(n, "kafka-configs --alter --topic %s --add-config min.cleanable.dirty.ratio=0.01", topic)); err != nil {
		return 0, 0, err
	}
	began := time.Now()
	err = n.Await(func() error {
		if compacted, active := n.CleanerOffset(topic); compacted < active {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
	after, errCPU := n.CPU()
	return time.Since(began), after - before, errors.Join(err, errCPU)
}

func closedSegmentBytes(n *launch.Kafka, topic string) (bytes float64) {
	segments, _ := n.PartitionFiles(topic+"-0", ".log")
	for _, segment := range segments[:max(0, len(segments)-1)] {
		if info, err := os.Stat(segment); err == nil {
			bytes += float64(info.Size())
		}
	}
	return bytes
}
