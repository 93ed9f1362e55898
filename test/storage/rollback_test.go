//go:build processes

package storage

import (
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// TestRollback_Kafka passes a directory to the previous release, after a kill and after a clean stop.
func TestRollback_Kafka(t *testing.T) {
	h := newKafkaHandover(suite.New(t), launch.Kalda)
	ok := h.runAs(launch.Kalda, syscall.SIGKILL, func() {
		h.writeDataset("a")
		h.startCompaction()
	})
	h.checkMetadataSnapshot()
	ok = ok && h.runAs(launch.Previous, syscall.SIGKILL, func() {
		h.checkDatasets()
		h.writeDataset("b")
	})
	ok = ok && h.runAs(launch.Kalda, syscall.SIGTERM, h.checkDatasets)
	if ok {
		h.runAs(launch.Previous, syscall.SIGTERM, func() {
			h.checkDatasets()
			h.abortOpenTransactions()
		})
	}
}

// TestRollback_ZooKeeper does the same with ZooKeeper's directories.
func TestRollback_ZooKeeper(t *testing.T) {
	h := newZooKeeperHandover(suite.New(t))
	ok := h.runAs(launch.Kalda, syscall.SIGKILL, func() { h.writeDataset("a", 2000) })
	ok = ok && h.runAs(launch.Previous, syscall.SIGKILL, func() {
		h.checkTree()
		h.writeDataset("b", 2000)
	})
	ok = ok && h.runAs(launch.Kalda, syscall.SIGTERM, func() {
		h.checkTree()
		h.writeDataset("c", 2000)
	})
	if ok {
		h.runAs(launch.Previous, syscall.SIGTERM, h.checkTree)
	}
}
