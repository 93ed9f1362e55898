package explorer

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	causes "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

// The checks of a running mirror. They read both clusters as consumers do, and ask the tool only which
// partitions it has stopped.

const watchInterval = 1500 * time.Millisecond

// watch reads the copies and their groups' offsets while the faults last, until the run ends.
func (m *mirrorRun) watch(c *client) {
	c.timeout = time.Second
	positions := m.positions()
	for turn := 0; c.ctx.Err() == nil; turn++ {
		clock.Sleep(c.ctx.Done(), watchInterval)
		p, offset := position{topic: m.topics[c.random.IntN(len(m.topics))]}, int64(-1)
		if len(positions) > 0 && turn%2 == 0 {
			p = positions[c.random.IntN(len(positions))]
			offset, _ = c.readPosition(p) // Faults may fail any of these reads.
		}
		log, err := c.readLeader(p.topic, c.random.IntN(2) == 0)
		if err != nil || offset < 0 {
			continue
		}
		// A new leader's high watermark can lag, but its log has all that was committed.
		leader := c.partition(p.topic)
		for _, n := range c.nodesOf(leader.Leader) {
			end, err := c.listOffset(n, p.topic, latestOffset)
			if err == nil && n.Host == log.host && c.unhealthy() == nil {
				m.copies.positionRead(p, offset, end)
			}
		}
	}
}

// positions returns the groups and topics for which the source's steps commit offsets.
func (m *mirrorRun) positions() (list []position) {
	for _, s := range m.source.Steps {
		var p position
		switch s[0] {
		case "commit":
			p = position{cmp.Or(s.Text("client"), s[0]), s.Text("topic")}
		case "transact":
			p = position{transactionGroup(cmp.Or(s.Text("id"), s.Text("client"), s[0])), s.Text("offset")}
		}
		if p.topic != "" && !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// readPosition returns a group's offset, or -1.
func (c *client) readPosition(p position) (int64, error) {
	c.maxVersions[kmsg.OffsetFetch] = 9
	req := offsetFetchRequest(p.group, p.topic)
	req.RequireStable = false
	r, err := ask(c, offsetsTopic, req, offsetFetchCode)
	if err != nil {
		return -1, err
	}
	return r.body.Groups[0].Topics[0].Partitions[0].Offset, nil
}

func (r *run) awaitPosition(p position) int64 {
	return awaitValue(r, func(c *client) (int64, error) { return c.readPosition(p) })
}

func (c *client) readLeader(topic string, committed bool) (replicaLog, error) {
	n := c.target(Step{"read"}, topic)
	if n == nil {
		return replicaLog{}, kerr.LeaderNotAvailable
	}
	return c.readLog(n, topic, committed, 1<<20)
}

func (r *run) awaitLog(topic string, committed bool) replicaLog {
	return awaitValue(r, func(c *client) (replicaLog, error) { return c.readLeader(topic, committed) })
}

// awaitValue repeats a read of a healthy cluster until it succeeds. After a violation it may return zero.
func awaitValue[T any](r *run, read func(*client) (T, error)) (value T) {
	values := make(chan T, 1)
	r.await("checker", func(c *client) error {
		deadline := time.Now().Add(recoveryLimit)
		for {
			value, err := read(c)
			if err == nil || c.ctx.Err() != nil || time.Now().After(deadline) {
				values <- value
				return err
			}
			time.Sleep(500 * time.Millisecond)
		}
	})
	if len(values) > 0 {
		value = <-values
	}
	return value
}

// compare heals both clusters. Each copy must then become equal to its source, or stop with a true cause.
func (m *mirrorRun) compare(Step) {
	if m.copies.ending() != stillMirrored {
		return
	}
	m.destination.heal()
	m.source.inStages(m.source.settle, m.source.drainClients, m.completeRecreations, m.destination.settle,
		m.awaitCopies, m.destination.settle, m.checkCopies)
}

func (m *mirrorRun) awaitCopies() {
	pending := m.topics
	deadline := time.Now().Add(2 * recoveryLimit)
	backoff := clock.Backoff{First: 200 * time.Millisecond, Max: 20 * time.Second}
	for round := 1; m.source.ctx.Err() == nil; round++ {
		if !m.tools["copier1"].running() && !m.tools["copier2"].running() {
			m.startCopier(step("mirror"))
		}
		m.source.wait(backoff.Pause(round))
		status := m.execute("status", mirror.Status)
		if status == nil {
			return
		}
		stopped := m.checkStops(status.report)
		var difference *Violation
		pending = filter(pending, func(topic string) bool {
			if slices.Contains(stopped, topic) {
				return false
			}
			v := m.findDifference(topic)
			difference = cmp.Or(difference, v)
			return v != nil
		})
		if difference == nil {
			return
		}
		if time.Now().After(deadline) {
			m.destination.history.report(difference.Kind, "%s", difference.Detail)
		}
	}
}

// findDifference compares a copy with its source: in both isolation levels, and the groups' offsets.
func (m *mirrorRun) findDifference(topic string) *Violation {
	if len(m.destination.replicas(topic)) == 0 {
		return newViolation(mirrorStalls, "%s is not created", topic)
	}
	var copied replicaLog
	for _, committed := range []bool{false, true} {
		original := m.source.awaitLog(topic, committed)
		copied = m.destination.awaitLog(topic, committed)
		if !committed {
			original.lastStable, copied.lastStable = original.highWatermark, copied.highWatermark
		}
		if v := compareCopy(original, copied, m.source.policy(topic) == "compact"); v != nil {
			return newViolation(v.Kind, "%s: %s", topic, v.Detail)
		}
	}
	for _, p := range m.positions() {
		if p.topic != topic {
			continue
		}
		want := min(m.source.awaitPosition(p), copied.highWatermark)
		if got := m.destination.awaitPosition(p); want >= 0 && got != want {
			return newViolation(mirrorStalls, "%s has offset %d for %s, and not %d", p.group, got, topic, want)
		}
	}
	m.source.history.count(copyCaughtUp)
	return nil
}

// checkCopies requires that the replicas of each copy agree, and have all that they should.
func (m *mirrorRun) checkCopies() {
	m.destination.await("checker", func(c *client) error {
		for _, topic := range m.topics {
			logs, v := c.awaitReplicas(topic, false)
			if v != nil {
				c.history.report(v.Kind, "%s", v.Detail)
			}
			for _, log := range logs {
				m.copies.checkComplete(topic, c.policy(topic), log)
			}
		}
		return nil
	})
}

// checkStops returns the topics that a report calls stopped, and requires that each cause has occurred.
func (m *mirrorRun) checkStops(report mirror.Report) (stopped []string) {
	for _, t := range report.Topics {
		for _, p := range t.Partitions {
			if p.Stopped == "" {
				continue
			}
			stopped = append(stopped, t.Name)
			m.destination.history.reportUnless(m.excuseForStop(t.Name, p.Cause, p.End), mirrorStopped,
				"%s at offset %d, as %s: %s", t.Name, p.End, p.Cause, p.Stopped)
		}
	}
	return stopped
}

// excuseForStop takes the end of the copy at the time of the report.
func (m *mirrorRun) excuseForStop(topic string, cause causes.Cause, end int64) excuse {
	h, policy := m.source.history, m.source.policy(topic)
	original := m.source.awaitLog(topic, false)
	recreated := sourceRecreated.when(original.topicID != m.firstIDs[topic])
	truncated := sourceTruncated.when(h.everLost(topic) != noExcuse)
	switch cause {
	case causes.CauseRecreated, causes.CauseDeleted:
		return recreated
	case causes.CauseTruncated, causes.CauseDiffers:
		return cmp.Or(recreated, truncated)
	case causes.CauseExpired:
		return cmp.Or(sourceExpired.when(max(original.start, h.deletedBelow(topic)) > end), truncated)
	case causes.CauseCompacted:
		return cmp.Or(sourceCompacted.when(policy == "compact" && original.hasGapFrom(end)), truncated)
	case causes.CauseCorrupt:
		return sourceDamaged.when(len(m.source.loss.damaged) > 0)
	}
	return noExcuse
}
