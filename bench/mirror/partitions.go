//go:build linux

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// measurePartitions takes the peak memory of a first copy, and of a run that resumes it.
func (b *benchmark) measurePartitions() error {
	const perTopic = 100
	if err := launch.Each(slices.Collect(maps.Values(b.tools)), (*launch.Process).Kill); err != nil {
		return err
	}
	var topics []string
	for i := 0; i < *partitions; i += perTopic {
		topics = append(topics, fmt.Sprint("wide-", i))
	}
	if err := b.source.createTopics(perTopic, topics...); err != nil {
		return err
	}
	row := fmt.Sprint("partitions-", len(topics)*perTopic)
	tool := b.NewProcess("wide")
	measure := func(name string, batches int) error {
		for _, topic := range slices.Repeat(topics, batches) {
			if _, err := b.source.write(topic, perTopic, 0); err != nil {
				return err
			}
		}
		began := time.Now()
		if err := b.startMirror(tool, b.source.Address(), "wide-.*"); err != nil {
			return err
		}
		if err := b.awaitCopy(tool, time.Second, topics...); err != nil {
			return err
		}
		b.results.Add(row, name+", s", ours, time.Since(began).Seconds())
		peak, err := tool.PeakResidentKiB()
		b.results.Add(row, name+", peak MiB", ours, float64(peak)/1024)
		return errors.Join(err, tool.Kill())
	}
	if err := measure("first copy", 2); err != nil {
		return err
	}
	return measure("after a kill", 1)
}
