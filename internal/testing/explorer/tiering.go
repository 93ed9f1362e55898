package explorer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// tieringProperties are those of a cluster with tiered=1.
var tieringProperties = []string{
	"remote.log.storage.system.enable=true", "kalda.remote.storage.url=s3://bucket",
	"remote.log.manager.task.interval.ms=700", "kalda.remote.storage.timeout.ms=3000",
}

const earliestLocalOffset = -4

// tieringConfigs are the settings of a tiered topic.
func (r *run) tieringConfigs() []string {
	return []string{
		"remote.storage.enable=true", fmt.Sprint("local.retention.ms=", r.Cluster.Duration("local").Milliseconds()),
	}
}

// tier turns tiered storage on for a topic.
func (c *client) tier(s Step) error { return c.setTopicConfigs(s.Text("topic"), c.tieringConfigs()...) }

// untier turns it off, which deletes the records that are only in remote storage.
func (c *client) untier(s Step) error {
	c.history.deletionRequested(s.Text("topic"), math.MaxInt64)
	return c.setTopicConfigs(s.Text("topic"), "remote.storage.enable=false", "remote.log.delete.on.disable=true")
}

// failStore makes the object store misbehave toward some brokers, until the next heal.
func (r *run) failStore(s Step) {
	fault, hosts := storetest.Fault(s.Text("fault")), []string{}
	for _, n := range r.selectNodes(s.List("node")) {
		hosts = append(hosts, n.Host)
	}
	if len(hosts) > 0 {
		r.history.count("store " + string(fault))
		r.cluster.Store.SetFault(fault, hosts...)
	}
}

// isInStore reports whether remote storage has a write. Its local copies may then be gone.
func (r *run) isInStore(w *write) bool {
	for _, content := range r.cluster.Store.Objects() {
		if bytes.Contains(content, w.label()) {
			return true
		}
	}
	return false
}

// checkTiers waits until every record of the tiered topics is only in remote storage, and the store holds
// nothing else. The check of the replicas that follows reads all of them from there.
func (r *run) checkTiers() {
	if r.Cluster.Number("tiered") == 0 {
		return
	}
	r.await("checker", func(c *client) error {
		deadline, v := time.Now().Add(recoveryLimit), c.compareTiers()
		for ; v != nil && time.Now().Before(deadline) && r.ctx.Err() == nil; v = c.compareTiers() {
			time.Sleep(time.Second)
		}
		if v != nil {
			r.history.report(v.Kind, "%s", v.Detail)
		}
		return nil
	})
}

func (c *client) compareTiers() *Violation {
	image, starts := imageOf(c.brokers()[0]), map[string]int64{} // by the folders of the tiered partitions
	for _, name := range c.userTopics() {
		topic := image.Topic(name)
		if topic == nil || !config.IsTiered(image.Config(meta.ConfigTopic, name)) {
			continue
		}
		folder := tiering.Partition{Topic: name, TopicID: topic.ID}.Folder()
		for _, n := range c.replicas(name) {
			start, startErr := c.listOffset(n, name, earliestOffset)
			local, localErr := c.listOffset(n, name, earliestLocalOffset)
			end, err := c.listOffset(n, name, latestOffset)
			if err != nil || localErr != nil || startErr != nil || local < end {
				return newViolation(notTiered, "%s keeps offsets %d to %d of %s (%v)", n.Host, local, end, name, err)
			}
			// A deposed leader may keep the start of a deletion that was never acknowledged.
			if lowest, known := starts[folder]; !known || start < lowest {
				starts[folder] = start
			}
		}
		if c.history.everLost(name) != noExcuse { // Segments that an unclean election has cut off may stay.
			starts[folder] = -1
		}
	}
	return findLeftover(c.cluster.Store.Objects(), starts)
}

func findLeftover(objects map[string][]byte, starts map[string]int64) *Violation {
	for key := range objects {
		start, tiered := starts[key[:strings.LastIndexByte(key, '/')+1]]
		var manifest struct {
			Segment struct {
				Last int64 `json:"endOffset"`
			} `json:"remoteLogSegmentMetadata"`
		}
		err := json.Unmarshal(objects[key[:strings.LastIndexByte(key, '.')]+tiering.SuffixManifest], &manifest)
		switch {
		case !tiered:
			return newViolation(objectLeft, "%s belongs to no tiered topic", key)
		case start < 0:
		case err != nil:
			return newViolation(objectLeft, "%s has no manifest", key)
		case manifest.Segment.Last < start:
			return newViolation(objectLeft, "%s ends before the log start %d", key, start)
		}
	}
	return nil
}
