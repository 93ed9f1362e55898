//go:build processes

package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// kafkaHandover passes one log directory between the two kinds of node. Each adds a dataset, and each must serve
// all earlier ones as their writer served them: ids, configs, every record with its offset, epoch, time and
// headers, the groups' offsets, and the recent batches of an idempotent producer.
type kafkaHandover struct {
	*suite.Env
	n        *launch.Kafka
	tool     string              // clients/go/disk
	datasets []string            // for each, a JSON file with what its writer served
	dumped   map[string][]string // records by file, as kafka-dump-log showed them last
}

// newKafkaHandover formats the directory with the tool of the given kind. Transactions may stay open for the whole
// test. Compaction is slow, and does not begin before startCompaction.
func newKafkaHandover(e *suite.Env, kind string) *kafkaHandover {
	tool, errTool := e.BuildGoClient("disk")
	n, err := e.SingleKafka("node", kind, "transaction.max.timeout.ms=7200000\nlog.cleaner.backoff.ms=100\n"+
		"log.cleaner.io.max.bytes.per.second=1000000\nlog.cleaner.min.compaction.lag.ms=86400000\n")
	suite.Must(e.T, errTool, err)
	return &kafkaHandover{Env: e, n: n, tool: tool, dumped: map[string][]string{}}
}

// runAs starts the node as the given kind, calls body, and stops the node with a signal.
func (h *kafkaHandover) runAs(kind string, end syscall.Signal, body func()) bool {
	h.n.Kind = kind
	if !h.Check(kind+" starts", h.n.Start) {
		return false
	}
	body()
	return h.Check(fmt.Sprintf("%s stops on %v", kind, end), func() error { return h.n.Stop(end) })
}

// writeDataset adds a dataset, and records how the node serves it.
func (h *kafkaHandover) writeDataset(prefix string) {
	env := []string{"BOOTSTRAP=" + h.n.Address()}
	h.Check(h.n.Kind+" stores dataset "+prefix, func() error { return h.Run(h.Work, env, h.tool, "fill", prefix) })
	h.Check(h.n.Kind+" serves dataset "+prefix, func() error {
		state, err := h.Output(h.Work, env, h.tool, "see", prefix)
		if err != nil {
			return err
		}
		file := filepath.Join(h.n.Dir, prefix+".json")
		h.datasets = append(h.datasets, file)
		return os.WriteFile(file, []byte(state), 0o644)
	})
}

// checkDatasets checks that the node serves every dataset as it was recorded.
func (h *kafkaHandover) checkDatasets() {
	for _, file := range h.datasets {
		h.Check(h.n.Kind+" serves "+filepath.Base(file)+" unchanged", func() error {
			return h.Script(h.Ctx, h.Work, []string{"BOOTSTRAP=" + h.n.Address()}, h.tool, "check", file)
		})
	}
}

// startCompaction lets compaction begin, and waits until it is in the middle of a segment.
func (h *kafkaHandover) startCompaction() {
	h.Check(h.n.Kind+" is compacting", func() error {
		err := h.Run(h.Work, nil, h.Kalda, "kafka-configs", "--bootstrap-server", h.n.Address(), "--alter",
			"--entity-type", "brokers", "--entity-default", "--add-config", "log.cleaner.min.compaction.lag.ms=0")
		if err != nil {
			return err
		}
		return awaitCompactionInProgress(h.n)
	})
}

// abortOpenTransactions aborts the transactions that the datasets left open.
func (h *kafkaHandover) abortOpenTransactions() {
	env := []string{"BOOTSTRAP=" + h.n.Address()}
	for _, file := range h.datasets {
		prefix := strings.TrimSuffix(filepath.Base(file), ".json")
		h.Check(h.n.Kind+" aborts the transactions that dataset "+prefix+" left open", func() error {
			return h.Run(h.Work, env, h.tool, "settle", prefix)
		})
	}
}

// checkMetadataSnapshot checks that the metadata log has a snapshot after the bootstrap one, which the next
// node has to load.
func (h *kafkaHandover) checkMetadataSnapshot() {
	h.Check("a metadata snapshot exists", func() error {
		found, err := filepath.Glob(filepath.Join(h.n.Data, "__cluster_metadata-0", "*.checkpoint"))
		if err != nil {
			return err
		}
		for _, f := range found {
			if !strings.HasPrefix(filepath.Base(f), strings.Repeat("0", 20)+"-") {
				return nil
			}
		}
		return fmt.Errorf("only %v", found)
	})
}

// TestKafkaFromApache begins with a directory that Apache wrote and was killed in while it compacted.
func TestKafkaFromApache(t *testing.T) {
	h := newKafkaHandover(suite.New(t), "apache")
	ok := h.runAs("apache", syscall.SIGKILL, func() {
		h.writeDataset("a")
		h.startCompaction()
	})
	h.checkMetadataSnapshot()
	ok = ok && h.runAs("kalda", syscall.SIGTERM, func() {
		h.checkDatasets()
		h.writeDataset("b")
	})
	h.dump()
	ok = ok && h.runAs("apache", syscall.SIGTERM, func() {
		h.checkDatasets()
		h.writeDataset("c")
	})
	h.dump()
	ok = ok && h.runAs("kalda", syscall.SIGKILL, h.checkDatasets)
	if ok {
		h.runAs("kalda", syscall.SIGTERM, func() {
			h.checkDatasets()
			h.abortOpenTransactions()
		})
	}
}

// TestKafkaFromKalda begins with a directory that Kalda wrote and was killed in while it compacted.
func TestKafkaFromKalda(t *testing.T) {
	h := newKafkaHandover(suite.New(t), "kalda")
	ok := h.runAs("kalda", syscall.SIGKILL, func() {
		h.writeDataset("a")
		h.startCompaction()
	})
	ok = ok && h.runAs("apache", syscall.SIGTERM, func() {
		h.checkDatasets()
		h.writeDataset("b")
	})
	h.checkMetadataSnapshot()
	h.dump()
	ok = ok && h.runAs("kalda", syscall.SIGTERM, func() {
		h.checkDatasets()
		h.writeDataset("c")
	})
	h.dump()
	ok = ok && h.runAs("apache", syscall.SIGKILL, h.checkDatasets)
	ok = ok && h.runAs("kalda", syscall.SIGKILL, h.checkDatasets)
	if ok {
		h.runAs("apache", syscall.SIGTERM, func() {
			h.checkDatasets()
			h.abortOpenTransactions()
		})
	}
}
