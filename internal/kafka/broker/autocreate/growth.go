package autocreate

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

const (
	// growthFile, in metadata.log.dir, maps the id of each internal topic to its meta.Growth. That state cannot
	// be derived from the metadata, in which a broker that has just joined looks the same as a broker whose
	// replicas an operator has moved away.
	growthFile = ".kalda_growth"
	// growthRetryPause is the pause after requests that grow internal topics. It lets the metadata show their
	// effect before the next requests are planned.
	growthRetryPause = 2 * time.Second
)

// mirrorTopics returns the topics with the state of mirrors. A mirror creates them with no more replicas
// than there are brokers. They grow no further than the offsets topic, so that a cluster that is meant to
// stay small can replace a broker.
func (c *Creator) mirrorTopics() []internalTopic {
	factor := min(mirrorlog.Replicas, c.cfg.Node.Int(setting.OffsetsTopicReplicationFactor))
	return []internalTopic{
		{name: mirrorlog.Topic, factor: factor, createdByTool: true},
		{name: mirrorlog.PrivateTopic, factor: factor, createdByTool: true},
	}
}

// grower adds replicas to the internal topics. A node that is alone creates them with one replica. As brokers
// join, grower raises their replication factor and min.insync.replicas to the configured values. It runs on
// that node's broker and sends ordinary admin requests. The controller cannot do this work, because the
// configured values are broker settings, and because the controller may be an Apache Kafka node.
type grower struct {
	c          *Creator
	topics     []internalTopic
	path       string
	state      map[string]meta.Growth // by topic id
	savedState map[string]meta.Growth // what the file holds
	// existedAtStart holds the ids of the internal topics in the first image that was reviewed since the broker
	// started. It stays empty if growthFile is unreadable, so that no replicas are added to a topic that an
	// operator may have reassigned.
	existedAtStart map[meta.UUID]bool
	fileUnreadable bool // growthFile exists, but could not be read or parsed
}

// ScheduleGrowth makes GrowInternalTopics check whether the current image calls for more replicas. It does
// not block.
func (c *Creator) ScheduleGrowth() {
	clock.Wake(c.growthWakeup)
}

// GrowInternalTopics adds replicas to the internal topics that this node created while it was alone. It
// returns when stop is closed.
func (c *Creator) GrowInternalTopics(stop <-chan struct{}) {
	g := &grower{
		c: c, topics: append(c.internalTopics(), c.mirrorTopics()...),
		path: filepath.Join(c.cfg.Node.MetadataLogDir, growthFile),
	}
	g.loadState()
	// While pause is set no request is sent. Each image is still reviewed, so that an operator's cancellation of
	// a reassignment is noticed.
	var pause <-chan time.Time
	for {
		select {
		case <-stop:
			return
		case <-c.growthWakeup:
		case <-pause:
			pause = nil
		}
		requests := g.review(c.cfg.Image())
		g.saveState()
		if pause != nil || len(requests) == 0 {
			continue
		}
		for _, t := range g.topics {
			if req := requests[t.name]; req != nil && !g.send(stop, t, req) {
				return
			}
		}
		pause = time.After(growthRetryPause)
	}
}

// review updates the growth state of each internal topic from img, and returns the requests that should be
// sent to the controller next, by topic name.
func (g *grower) review(img *meta.Image) map[string]kmsg.Request {
	if g.existedAtStart == nil {
		g.existedAtStart = map[meta.UUID]bool{}
		for _, t := range g.topics {
			if topic := img.Topic(t.name); topic != nil && !g.fileUnreadable {
				g.existedAtStart[topic.ID] = true
			}
		}
	}
	state, requests := map[string]meta.Growth{}, map[string]kmsg.Request{}
	for _, t := range g.topics {
		topic := img.Topic(t.name)
		if topic == nil {
			continue
		}
		id := topic.ID.String()
		_, createdAlone := g.c.createdAlone.Load(t.name)
		mayHaveFewReplicas := t.createdByTool && !g.fileUnreadable
		state[id] = img.ReviewGrowth(topic, meta.GrowthInput{
			Self: g.c.cfg.NodeID, Previous: g.state[id], Factor: t.factor,
			MayHaveBeenCreatedAlone: g.existedAtStart[topic.ID] || createdAlone || mayHaveFewReplicas,
		})
		if state[id] == meta.GrowthEnded {
			continue
		}
		req, complete := t.nextGrowthStep(img, topic)
		if req != nil {
			requests[t.name] = req
		} else if complete {
			state[id] = meta.GrowthEnded
		}
	}
	g.state = state
	return requests
}

// send sends req to the controller and waits for the answer. It returns false if the broker stopped first.
func (g *grower) send(stop <-chan struct{}, t internalTopic, req kmsg.Request) bool {
	g.c.log.Info("raising the replication factor or min.insync.replicas of an internal topic to the configured value", "topic", t.name,
		"replicas", t.factor, "request", kmsg.NameForKey(req.Key()))
	answered := make(chan struct{})
	g.c.cfg.ToController(req, func(kmsg.Response) { close(answered) })
	select {
	case <-stop:
		return false
	case <-answered:
		return true
	}
}

func (g *grower) loadState() {
	data, err := vfs.ReadFile(g.c.cfg.FS, g.path)
	if err == nil {
		err = json.Unmarshal(data, &g.state)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.c.cfg.Log.Warn("cannot read the file that tracks the automatic addition of replicas to internal topics; if an internal topic has fewer replicas than configured, add them with kafka-reassign-partitions",
			"path", g.path, "error", err)
		g.state, g.fileUnreadable = nil, true
	}
	g.savedState = g.state
}

// saveState writes g.state to growthFile, if the state has changed. After a failure, the next call tries
// again.
func (g *grower) saveState() {
	if maps.Equal(g.state, g.savedState) {
		return
	}
	data, err := json.Marshal(g.state)
	if err == nil {
		err = vfs.WriteFile(g.c.cfg.FS, g.path, data)
	}
	if err != nil {
		g.c.log.Warn("cannot save the file that tracks the automatic addition of replicas to internal topics", "path", g.path, "error", err)
		return
	}
	g.savedState = g.state
}

// nextGrowthStep returns the request that is due, or nil, and whether the topic has reached its configured
// replication. min.insync.replicas is raised last, when all replicas are in sync, so that writes do not stop
// while the new replicas catch up. A topic with a single replica is never complete, even if the configured
// replication factor is 1, because the operator may raise the factor after brokers have joined.
func (t internalTopic) nextGrowthStep(img *meta.Image, topic *meta.Topic) (req kmsg.Request, complete bool) {
	if assignments := img.GrowReplicas(topic, t.factor); len(assignments) > 0 {
		return reassignmentRequest(t.name, assignments), false
	}
	hasSmallISR := func(p *meta.Partition) bool { return len(p.ISR) < max(t.factor, t.minISR, 2) }
	if slices.ContainsFunc(topic.Partitions, hasSmallISR) {
		return nil, false
	}
	if t.minISR <= 1 || img.Config(meta.ConfigTopic, t.name)[keyMinISR] != "1" {
		return nil, true
	}
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Version = 1
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: keyMinISR, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(strconv.Itoa(t.minISR))},
		},
	}}
	return alter, false
}

func reassignmentRequest(topic string, assignments []meta.Assignment) kmsg.Request {
	t := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for _, a := range assignments {
		p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: a.Partition}
		p.Replicas = meta.ConvertIDs[int32](a.Replicas)
		t.Partitions = append(t.Partitions, p)
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest() // Every controller serves version 0.
	req.Topics = append(req.Topics, t)
	return req
}
