package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/transfer/source"
)

// A cluster id cannot own a source's saved schemas and quotas, because container images give every cluster
// the same one. Topic ids do differ. So the first mirror of a source chooses a name for the owner, and the
// journal maps the id of each mirrored topic to it. Two mirrors that start together, or that may not see each
// other's topics, give one source several owners.

// ownerOf returns "" if nothing is saved for a topic of the source.
func (j *journal) ownerOf(cluster string, id mirror.TopicID) string {
	return j.item(cluster, mirrorlog.SectionOwners, id.String())
}

// saved names one owner's items.
type saved struct{ cluster, owner string }

// savedFor returns what is saved for the topics' sources, each once.
func (s *session) savedFor(topics []*topic) (all []saved) {
	for _, t := range topics {
		origin := t.Setting.Source
		if done, promoted := s.journal.promotion(t.Mirror); promoted {
			origin.TopicID = done.SourceID
		}
		found := saved{origin.Cluster, s.journal.ownerOf(origin.Cluster, origin.TopicID)}
		if found.owner != "" && !slices.Contains(all, found) {
			all = append(all, found)
		}
	}
	return all
}

// assignOwners returns the sorted owners of the topics that this copier follows, after giving one to each
// topic that has none.
func (c *copier) assignOwners(ctx context.Context) (owners []string, err error) {
	var unowned []mirror.TopicID
	for _, id := range c.followedIDs() {
		if owner := c.journal.ownerOf(c.cluster, id); owner != "" {
			owners = append(owners, owner)
		} else {
			unowned = append(unowned, id)
		}
	}
	if len(unowned) > 0 {
		owner, err := c.assignOwner(ctx, unowned)
		if err != nil {
			return nil, err
		}
		owners = append(owners, owner)
	}
	slices.Sort(owners)
	return slices.Compact(owners), nil
}

// followedIDs returns the source's ids of the mirrored topics that this process has found on its source.
func (c *copier) followedIDs() (ids []mirror.TopicID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range sortedValues(c.topics) {
		if t.state == StateMirroring && !t.ensuredAt.IsZero() {
			ids = append(ids, t.Setting.Source.TopicID)
		}
	}
	return ids
}

// assignOwner prefers the owner of any other topic of the source, so that its schemas are saved only once.
func (c *copier) assignOwner(ctx context.Context, ids []mirror.TopicID) (string, error) {
	cluster, err := source.Describe(ctx, c.from)
	if err != nil {
		return "", err
	}
	owner := fmt.Sprintf("%s %s", c.cluster, ids[0])
	for _, t := range cluster.Topics {
		if known := c.journal.ownerOf(c.cluster, t.ID); known != "" {
			owner = known
			break
		}
	}
	scope := mirrorlog.Scope{Owner: c.cluster, Section: mirrorlog.SectionOwners}
	var records []batch.Record
	for _, id := range ids {
		records = append(records, batch.Record{Key: scope.ItemKey(id.String()), Value: []byte(owner)})
	}
	if err := c.journal.write(ctx, mirrorlog.CheckpointPartition, records); err != nil {
		return "", err
	}
	return owner, c.journal.refresh(ctx)
}
