//go:build processes

package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// copyAs returns a node of the given kind with a copy of another node's data.
func copyAs(source *launch.Kafka, kind, name string) (*launch.Kafka, error) {
	n := source.Env.NewKafka(name, kind, 1)
	return n, errors.Join(os.CopyFS(n.Data, os.DirFS(source.Data)),
		n.ConfigureKRaft(launch.StaticQuorum(n)+launch.OneReplica+suite.FrequentSnapshots))
}

// TestCompaction has Apache fill topics without compacting them. Each kind of node then compacts a copy. The
// results must have the same records, with the same offsets, times and producers, in the same batches and
// segments, and must be compacted up to the same offset.
func TestCompaction(t *testing.T) { suite.Run(t, compareCompaction) }

func compareCompaction(e *suite.Env) error {
	tool, errTool := e.BuildGoClient("compaction")
	source, err := e.SingleKafka("source", "apache", "log.cleaner.backoff.ms=86400000\n")
	if err := errors.Join(errTool, err); err != nil {
		return err
	}
	if !e.Check("apache starts", source.Start) {
		return nil
	}
	var topics strings.Builder
	e.Check("the topics are filled", func() error {
		return launch.Command(e.Ctx, e.Work, []string{"BOOTSTRAP=" + source.Address()}, &topics, tool).Run()
	})
	e.Check("apache stops", func() error { return source.Stop(syscall.SIGTERM) })
	copies := map[string]*launch.Kafka{}
	for _, kind := range []string{"apache", "kalda"} {
		e.Check(kind+" compacts a copy", func() error {
			n, err := copyAs(source, kind, kind)
			if err != nil {
				return err
			}
			copies[kind] = n
			return compact(n, strings.Fields(topics.String()))
		})
	}
	if e.T.Failed() {
		return nil
	}
	for topic := range strings.FieldsSeq(topics.String()) {
		e.Check("both have the same files of topic "+topic, func() error { return sameLogs(e, copies["apache"], copies["kalda"], topic) })
	}
	for kind, other := range map[string]string{"apache": "kalda", "kalda": "apache"} {
		e.Check(kind+" is killed while it compacts, and "+other+" finishes", func() error {
			n, err := copyAs(source, kind, "killed-"+kind)
			if err == nil {
				err = killWhileCompacting(n)
			}
			if err != nil {
				return err
			}
			n.Kind = other
			if err := compact(n, strings.Fields(topics.String())); err != nil {
				return err
			}
			return sameRecords(e, copies["apache"], n, strings.Fields(topics.String()))
		})
	}
	e.Check("each kind serves the copy that the other compacted", func() error {
		copies["apache"].Kind, copies["kalda"].Kind = "kalda", "apache"
		for _, n := range copies {
			if err := n.Start(); err != nil {
				return err
			}
			// The tool succeeds only when the node leads the partition.
			err := e.Run(n.Dir, nil, e.Kalda, "kafka-get-offsets", "--strict",
				"--bootstrap-server", n.Address(), "--topic", "transactions")
			if err := errors.Join(err, n.Stop(syscall.SIGTERM)); err != nil {
				return err
			}
		}
		return nil
	})
	return nil
}

// compact runs the node until the topics are compacted as far as they can be.
func compact(n *launch.Kafka, topics []string) error {
	if err := n.AppendConfig("log.cleaner.backoff.ms=200\n"); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	err := n.Await(func() error {
		for _, topic := range topics {
			if compacted, active := n.CleanerOffset(topic); active < 0 || compacted < active {
				return fmt.Errorf("%s is compacted up to offset %d of %d", topic, compacted, active)
			}
		}
		return nil
	})
	return errors.Join(err, n.Stop(syscall.SIGTERM))
}

// killWhileCompacting runs the node until it is in the middle of a segment, and kills it there.
func killWhileCompacting(n *launch.Kafka) error {
	if err := n.AppendConfig("log.cleaner.io.max.bytes.per.second=300000\n"); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	if err := errors.Join(awaitCompactionInProgress(n), n.Stop(syscall.SIGKILL), awaitCompactionInProgress(n)); err != nil {
		return err
	}
	return n.AppendConfig("log.cleaner.io.max.bytes.per.second=1000000000\n") // The later line counts.
}

// awaitCompactionInProgress waits until the cleaner is in the middle of a segment.
func awaitCompactionInProgress(n *launch.Kafka) error {
	return n.Await(func() error {
		if found, _ := filepath.Glob(filepath.Join(n.Data, "*", "*.log.cleaned")); len(found) == 0 {
			return errors.New("no segment is being compacted")
		}
		return nil
	})
}

// sameRecords compares only the records, because a compaction that was interrupted may group them into other
// segments.
func sameRecords(e *suite.Env, a, b *launch.Kafka, topics []string) error {
	for _, topic := range topics {
		var both [2][]string
		for i, n := range []*launch.Kafka{a, b} {
			lines, err := dumpLog(e, n, topic+"-0", ".log")
			if err != nil {
				return err
			}
			both[i] = slices.DeleteFunc(lines, func(l string) bool { return !strings.HasPrefix(l, "| offset:") })
		}
		if x, y := both[0], both[1]; !slices.Equal(x, y) || len(x) < 100 {
			return fmt.Errorf("topic %s: the records differ, or are too few (%d and %d)", topic, len(x), len(y))
		}
	}
	return nil
}

// The delete horizon depends on the time of compaction, and the size of a batch on the compressor. Both are masked.
var (
	horizon    = regexp.MustCompile(`deleteHorizonMs: \S+|baseTimestamp: \S+`)
	compressed = regexp.MustCompile(`(position|size|crc): \d+`)
)

func sameLogs(e *suite.Env, a, b *launch.Kafka, topic string) error {
	log := topic + "-0"
	x, _ := a.CleanerOffset(topic)
	if y, _ := b.CleanerOffset(topic); x != y {
		return fmt.Errorf("compacted up to %d and up to %d", x, y)
	}
	for _, ext := range []string{".log", ".txnindex"} {
		x, err := dumpLog(e, a, log, ext)
		if err != nil {
			return err
		}
		y, err := dumpLog(e, b, log, ext)
		if err != nil {
			return err
		}
		if ext == ".log" && len(x) < 100 {
			return fmt.Errorf("only %d lines: %q", len(x), x)
		}
		for i := range max(len(x), len(y)) {
			if i >= len(x) || i >= len(y) || x[i] != y[i] {
				return fmt.Errorf("%s, line %d of %d and %d:\n    %s    %s", ext, i, len(x), len(y), lineAt(x, i), lineAt(y, i))
			}
		}
	}
	return nil
}

func lineAt(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "(nothing)\n"
}

// dumpLog returns what Apache's kafka-dump-log prints for a partition's files with one extension.
func dumpLog(e *suite.Env, n *launch.Kafka, log, ext string) (lines []string, err error) {
	files, _ := n.PartitionFiles(log, ext)
	if len(files) == 0 {
		return nil, nil
	}
	libs, err := e.Jars(launch.LatestKafka)
	if err != nil {
		return nil, err
	}
	args := []string{e.ApacheScript(), "kafka-dump-log"}
	if ext == ".log" {
		args = append(args, "--deep-iteration", "--print-data-log")
	}
	var b strings.Builder
	err = launch.Command(e.Ctx, n.Dir, []string{"LIBS=" + libs}, &b, append(args, "--files", strings.Join(files, ","))...).Run()
	for line := range strings.Lines(b.String()) {
		if strings.HasPrefix(line, "Non-consecutive offsets in ") { // What follows is in the order of a hash table.
			break
		}
		line = strings.ReplaceAll(line, n.Data, "")
		if strings.Contains(line, "deleteHorizonMs: OptionalLong[") || !strings.Contains(line, "compresscodec: none") {
			line = compressed.ReplaceAllString(line, "$1: N")
		}
		lines = append(lines, horizon.ReplaceAllString(line, "horizon"))
	}
	return lines, err
}
