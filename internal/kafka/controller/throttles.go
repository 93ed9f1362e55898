package controller

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/quorum"
)

// A balancer that is turned off during its moves leaves their throttles, which would slow those replicas
// whenever they fall behind. A controller without a balancer therefore removes them as the moves end. It
// writes the records itself, because its login to the brokers may have been removed with the balancer.

const (
	// markedThrottlesInterval is the time between two checks while a balancer's throttles exist.
	markedThrottlesInterval = 10 * time.Second
	// noThrottlesInterval applies otherwise. Only a deposed balancer's last request can then add some.
	noThrottlesInterval = 10 * time.Minute
)

// removeLeftoverThrottles runs the check if it is due, and returns when the next one is.
func (c *Controller) removeLeftoverThrottles(now time.Time, w quorum.Writer) time.Time {
	l := c.active
	if now.Before(l.nextThrottleCheck) {
		return l.nextThrottleCheck
	}
	leftovers, marked := balance.LeftoverThrottles(throttlesOf(l.pending))
	l.nextThrottleCheck = now.Add(noThrottlesInterval)
	if marked {
		l.nextThrottleCheck = now.Add(markedThrottlesInterval)
	}
	if leftovers.Empty() {
		return l.nextThrottleCheck
	}
	const failure = "cannot remove the throttles of a balancer that was turned off"
	changes := throttleRemovals(leftovers)
	recs, results := c.Planner(w).AlterConfigs(changes)
	for i, f := range results {
		if !f.OK() {
			c.cfg.Logger.Warn(failure, "resource", changes[i].Resource.Name, "error", f.Message)
			l.nextThrottleCheck = now.Add(noThrottlesInterval)
		}
	}
	if err := c.Append(w, recs); err != nil {
		c.cfg.Logger.Error(failure, "error", err)
	}
	return l.nextThrottleCheck
}

// throttlesOf returns the part of an image that balance.LeftoverThrottles needs.
func throttlesOf(img *meta.Image) *balance.Cluster {
	c := &balance.Cluster{Throttled: map[string][2][]string{}}
	for b := range img.Brokers() {
		broker := balance.Broker{ID: int32(b.ID)}
		settings := img.Config(meta.ConfigBroker, strconv.Itoa(int(b.ID)))
		for side := range broker.Rates {
			// A rate that is absent or unreadable counts as zero, and so is left alone.
			broker.Rates[side], _ = strconv.ParseInt(settings[balance.Side(side).RateKey()], 10, 64)
		}
		c.Brokers = append(c.Brokers, broker)
	}
	leaderKey, followerKey := balance.LeaderSide.ReplicasKey(), balance.FollowerSide.ReplicasKey()
	for t := range img.Topics() {
		settings := img.Config(meta.ConfigTopic, t.Name)
		if settings[leaderKey] == "" && settings[followerKey] == "" {
			continue
		}
		c.Throttled[t.Name] = [2][]string{
			balance.LeaderSide:   textfile.SplitList(settings[leaderKey]),
			balance.FollowerSide: textfile.SplitList(settings[followerKey]),
		}
		for i, p := range t.Partitions {
			c.Partitions = append(c.Partitions, balance.Partition{
				ID:       ident.TopicPartition{Topic: t.Name, Partition: int32(i)},
				Replicas: meta.ConvertIDs[int32](p.Replicas),
				Adding:   meta.ConvertIDs[int32](p.Adding),
				Removing: meta.ConvertIDs[int32](p.Removing),
			})
		}
	}
	return c
}

// throttleRemovals returns one change for each broker and topic, whose two sides are adjacent in throttles.
func throttleRemovals(throttles balance.ThrottleChanges) (changes []meta.ResourceChange) {
	add := func(resource meta.ConfigResource, change meta.ConfigChange) {
		if len(changes) == 0 || changes[len(changes)-1].Resource != resource {
			changes = append(changes, meta.ResourceChange{Resource: resource})
		}
		last := &changes[len(changes)-1]
		last.Changes = append(last.Changes, change)
	}
	for _, r := range throttles.Rates {
		broker := meta.ConfigResource{Kind: meta.ConfigBroker, Name: strconv.Itoa(int(r.Broker))}
		add(broker, meta.ConfigChange{Name: r.Side.RateKey(), Op: meta.OpDelete})
	}
	for _, l := range throttles.Lists {
		topic := meta.ConfigResource{Kind: meta.ConfigTopic, Name: l.Topic}
		if l.Empties {
			add(topic, meta.ConfigChange{Name: l.Side.ReplicasKey(), Op: meta.OpDelete})
			continue
		}
		entries := strings.Join(l.Entries, ",")
		add(topic, meta.ConfigChange{Name: l.Side.ReplicasKey(), Op: meta.OpSubtract, Value: &entries})
	}
	return changes
}
