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

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
)

const (
	// growthFile, in metadata.log.dir, maps the id of each internal topic to its meta.Growth. The metadata
	// cannot hold that: it looks the same for a new broker as for one that an operator has drained.
	growthFile = ".kalda_growth"
	// growthRetryPause follows each request that grows an internal topic, so that the next one is planned on
	// metadata that shows its effect.
	growthRetryPause = 2 * time.Second
)

// grower raises the replication of the internal topics that a lone node created to the configured values, as
// other brokers join. That node does so with ordinary admin requests, because the settings are the brokers'
// and the controller may be Apache's.
type grower struct {
	c      *Creator
	topics []internalTopic
	path   string
	state  map[string]meta.Growth // by topic id
	stored map[string]meta.Growth // what the file holds
	// existing holds the topics of this run's first image. It is empty if the file is unreadable, so that
	// nothing grows that an operator may have reassigned.
	existing   map[meta.UUID]bool
	unreadable bool
}

// ScheduleGrowth makes GrowInternalTopics review the current image. It does not block.
func (c *Creator) ScheduleGrowth() {
	select {
	case c.checkGrowth <- struct{}{}:
	default:
	}
}

// GrowInternalTopics adds replicas to the internal topics that this node created while it was alone. It
// returns when stop is closed.
func (c *Creator) GrowInternalTopics(stop <-chan struct{}) {
	g := &grower{c: c, topics: c.internalTopics(), path: filepath.Join(c.cfg.Node.MetadataLogDir, growthFile)}
	g.load()
	var pause <-chan time.Time // Images are still reviewed during it, or a cancellation could be missed.
	for {
		select {
		case <-stop:
			return
		case <-c.checkGrowth:
		case <-pause:
			pause = nil
		}
		requests := g.review(c.cfg.Image())
		g.store()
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

// review updates the state of each topic, and returns the requests that are due, by topic.
func (g *grower) review(img *meta.Image) map[string]kmsg.Request {
	if g.existing == nil {
		g.existing = map[meta.UUID]bool{}
		for _, t := range g.topics {
			if topic := img.Topic(t.name); topic != nil && !g.unreadable {
				g.existing[topic.ID] = true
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
		state[id] = img.ReviewGrowth(topic, meta.GrowthInput{
			Self: g.c.cfg.NodeID, Previous: g.state[id], Factor: t.factor,
			MayPredateCluster: g.existing[topic.ID] || createdAlone,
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

// send waits for the controller's answer, and reports false if the broker stopped first.
func (g *grower) send(stop <-chan struct{}, t internalTopic, req kmsg.Request) bool {
	g.c.log.Info("raising an internal topic to its configured replication", "topic", t.name,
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

func (g *grower) load() {
	data, err := vfs.ReadFile(g.c.cfg.FS, g.path)
	if err == nil {
		err = json.Unmarshal(data, &g.state)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.c.cfg.Log.Warn("cannot read the growth state of the internal topics; reassign those that lack replicas",
			"path", g.path, "error", err)
		g.state, g.unreadable = nil, true
	}
	g.stored = g.state
}

// store writes a changed state. After a failure, the next review tries again.
func (g *grower) store() {
	if maps.Equal(g.state, g.stored) {
		return
	}
	data, err := json.Marshal(g.state)
	if err == nil {
		err = vfs.WriteFile(g.c.cfg.FS, g.path, data)
	}
	if err != nil {
		g.c.log.Warn("cannot save the growth state of the internal topics", "path", g.path, "error", err)
		return
	}
	g.stored = g.state
}

// nextGrowthStep returns the request that is due, or nil. min.insync.replicas is raised last, when all
// replicas are in sync, so that writes do not stop while they catch up. A factor of 1 is never complete,
// since the operator may raise it after brokers have joined.
func (t internalTopic) nextGrowthStep(img *meta.Image, topic *meta.Topic) (req kmsg.Request, complete bool) {
	if assignments := img.GrowReplicas(topic, t.factor); len(assignments) > 0 {
		return reassignmentRequest(t.name, assignments), false
	}
	short := func(p *meta.Partition) bool { return len(p.ISR) < max(t.factor, t.minISR, 2) }
	if slices.ContainsFunc(topic.Partitions, short) {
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
		for _, id := range a.Replicas {
			p.Replicas = append(p.Replicas, int32(id))
		}
		t.Partitions = append(t.Partitions, p)
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest() // Every controller serves version 0.
	req.Topics = append(req.Topics, t)
	return req
}
