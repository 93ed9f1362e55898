//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// measureBackups counts what two backups read. Nothing else uses the namespace's loopback meanwhile, except
// for the nodes' heartbeats.
func (b *benchmark) measureBackups() error {
	const topic = "backup"
	if err := b.source.createTopics(topicPartitions, topic); err != nil {
		return err
	}
	folder := filepath.Join(b.Work, "backups")
	measure := func(name string, megabytes float64) error {
		written, errWrite := b.source.write(topic, topicPartitions, megabytes)
		before, errBefore := loopbackBytes()
		began := time.Now()
		errRun := b.Run(b.Work, nil, b.Kalda, "backup", "--bootstrap-server", b.source.Address(),
			"--to", "file://"+folder)
		took := time.Since(began)
		after, errAfter := loopbackBytes()
		if err := errors.Join(errWrite, errBefore, errRun, errAfter); err != nil {
			return err
		}
		b.results.Add(name, "new MB", ours, written)
		b.results.Add(name, "read MB", ours, float64(after-before)/1e6)
		b.results.Add(name, "s", ours, took.Seconds())
		return nil
	}
	if err := measure("first-backup", *size); err != nil {
		return err
	}
	return errors.Join(measure("second-backup", *size/100), b.source.deleteRecords(topic), os.RemoveAll(folder))
}

func loopbackBytes() (int64, error) { return launch.ProcNumber("/proc/self/net/dev", "lo:", 0) }
