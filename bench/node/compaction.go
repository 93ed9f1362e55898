package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// compaction fills and compacts one topic after another. Only the compactions are timed.
func compaction(codec string) row {
	configs := map[string]*string{ // A dirty ratio of 1 is never exceeded.
		"cleanup.policy": new("compact"), "segment.bytes": new("16777216"), "min.cleanable.dirty.ratio": new("1.0"),
	}
	return row{"compaction-" + codec, "MiB", func(l *load, d time.Duration) (s sample, err error) {
		for began := time.Now(); err == nil && time.Since(began) < d; {
			err = l.withTopic(1, configs, func() error {
				if err := fill(l.node, l.name, codec); err != nil {
					return err
				}
				s.count += closedSegmentBytes(l.node, l.name) / (1 << 20)
				return s.time(l.node, func() error { return compact(l.node, l.name) })
			})
		}
		return s, err
	}}
}

func runTool(n *launch.Kafka, format string, args ...any) error {
	command := append([]string{n.Env.Kalda}, strings.Fields(fmt.Sprintf(format, args...))...)
	return n.Env.Run("", nil, slices.Insert(command, 2, "--bootstrap-server", n.Address())...)
}

// fill writes ten records for each key, and syncs them so that the compaction does not wait for that.
func fill(n *launch.Kafka, topic, codec string) error {
	records := cmp.Or(*size, 256) << 20 / 210
	return errors.Join(
		runTool(n, "kafka-producer-perf-test --topic %s --num-records %d --record-size 200 --throughput -1 "+
			"--record-key-range %d --key-distribution random --random-seed 7 "+
			"--command-property compression.type=%s batch.size=16384 linger.ms=5", topic, records, records/10, codec),
		n.Env.Run("", nil, "sync"))
}

// compact makes a topic due, and waits until the cleaner's checkpoint reaches the active segment.
func compact(n *launch.Kafka, topic string) error {
	err := runTool(n, "kafka-configs --alter --topic %s --add-config min.cleanable.dirty.ratio=0.01", topic)
	if err != nil {
		return err
	}
	return n.Await(func() error {
		if compacted, active := n.CleanerOffset(topic); compacted < active {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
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
