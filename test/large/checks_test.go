//go:build processes

package large

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster/history"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
)

// checkLimit ends a check that is repeated. It is above the five minutes after which leaderships move back.
const checkLimit = 6 * time.Minute

// settle ends the test unless the cluster and its clients have got over a step.
func (c *cluster) settle() {
	c.Await(c.checkPlacement)
	if c.producer != nil {
		c.Await(c.producer.writeToAll())
		c.logOpenFiles()
	}
	if c.groups != nil {
		c.Await(c.groups.catchUp())
		c.Await(func() error { return c.groups.checkListed(c.Ctx) })
	}
}

// audit lets the test go on after a failure, because a full run is too long to show only one fault.
func (c *cluster) audit(step string) {
	if c.producer != nil {
		c.Check(step+": no write has failed", c.producer.failures.Take)
		c.Check(step+": every acknowledged record is stored", c.checkRecords)
	}
	if c.groups != nil {
		c.Check(step+": every acknowledged offset is stored", c.checkOffsets)
	}
	c.Check(step+": the doctor is right", func() error { return c.Poll(checkLimit, c.checkDoctor) })
	c.Check(step+": no node has passed its memory limit", c.checkMemory)
}

// checkPlacement passes if the running nodes are the brokers, and have all partitions in sync.
func (c *cluster) checkPlacement() error {
	metadata, err := c.admin.Metadata(c.Ctx)
	if err != nil {
		return fmt.Errorf("reading the metadata: %w", err)
	}
	var running []int32
	for _, n := range c.running() {
		running = append(running, int32(n.id))
	}
	if brokers := metadata.Brokers.NodeIDs(); !slices.Equal(brokers, running) {
		return fmt.Errorf("the brokers are %v, want %v", brokers, running)
	}
	var faults []string
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if !c.isSpread(p.Replicas) || !isInSync(p, running) {
			faults = append(faults, fmt.Sprintf("%s-%d has the replicas %v, the ISR %v and the leader %d",
				p.Topic, p.Partition, p.Replicas, p.ISR, p.Leader))
		}
	})
	return operator.Summarize(faults)
}

// isSpread reports whether the replicas are one member of each rack.
func (c *cluster) isSpread(replicas []int32) bool {
	used := map[string]bool{}
	for _, n := range c.members {
		if slices.Contains(replicas, int32(n.id)) {
			used[n.rack] = true
		}
	}
	return len(replicas) == racks && len(used) == racks
}

func isInSync(p kadm.PartitionDetail, running []int32) bool {
	for _, id := range p.Replicas {
		if slices.Contains(p.ISR, id) != slices.Contains(running, id) {
			return false
		}
	}
	return slices.Contains(p.ISR, p.Leader)
}

// checkRecords repeats a read that fails, but not one that finds a fault.
func (c *cluster) checkRecords() error {
	acknowledged := c.producer.records()
	var stored []history.Record
	err := c.Poll(checkLimit, func() error {
		ctx, cancel := context.WithTimeout(c.Ctx, checkLimit)
		defer cancel()
		client := c.newClient(ctx, shopLogin)
		defer client.Close()
		stored = nil
		return operator.ReadAll(ctx, client, c.topicNames(), func(r *kgo.Record) {
			stored = append(stored, historyOf(r))
		})
	})
	if err != nil {
		return fmt.Errorf("reading the records: %w", err)
	}
	c.Logf("%d records were acknowledged, and then %d were read", len(acknowledged), len(stored))
	return history.CheckNumbered(acknowledged, stored).Err()
}

func (c *cluster) checkOffsets() error {
	const groupsAtOnce = 100
	for piece := range slices.Chunk(c.groups.all, groupsAtOnce) {
		if err := c.Poll(checkLimit, func() error { return c.groups.findLosses(c.Ctx, piece...) }); err != nil {
			return errors.Join(err, c.groups.losses.Take())
		}
	}
	return c.groups.losses.Take()
}

// checkDoctor passes if the doctor finds a whole cluster healthy, or else fails because brokers are down.
func (c *cluster) checkDoctor() error {
	output, err := c.Try(c.WithProfile(operator.Doctor))
	isWhole := len(c.running()) == len(c.members)
	switch {
	case isWhole && err != nil:
		return err
	case !isWhole && (err == nil || !strings.Contains(output, "broker-down")):
		return fmt.Errorf("the doctor does not fail with broker-down:\n%s", output)
	}
	c.Logf("the doctor says:\n%s", output)
	return nil
}

func (c *cluster) checkMemory() error {
	err := launch.Each(c.running(), (*node).measure)
	for _, n := range slices.Concat(c.members, c.removed) {
		if n.peakKiB<<10 > memoryLimit {
			err = errors.Join(err, fmt.Errorf("%s has had %d MiB of %d", n.Name, n.peakKiB>>10, memoryLimit>>20))
		}
	}
	return err
}

// target is what Prometheus knows about its latest scrape of a node.
type target struct {
	Labels            struct{ Instance string }
	Health, LastError string
	LastScrape        time.Time
}

// awaitScraped waits until a scrape of each running node has begun after that time, and has succeeded.
func (c *cluster) awaitScraped(since time.Time) error {
	scraped := map[*node]bool{}
	return c.Poll(checkLimit, func() error {
		var data struct{ ActiveTargets []target }
		if err := c.prometheus.Get("targets?state=active", &data); err != nil {
			return err
		}
		targets := map[string]target{}
		for _, t := range data.ActiveTargets {
			targets[t.Labels.Instance] = t
		}
		var missing []string
		for _, n := range c.running() {
			t := targets[n.address(consolePort)]
			if t.Health == "up" && t.LastScrape.After(since) {
				scraped[n] = true
			}
			if !scraped[n] {
				missing = append(missing, strings.TrimSpace(n.Name+" "+t.LastError))
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("no new scrape of %s", strings.Join(missing, ", "))
		}
		return nil
	})
}
