package group

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
)

// topicSubscriptions counts the subscriptions to each topic of a consumer or share group. It caches what
// follows from the set of these topics, so that a member that adds no topic to the set causes no work on all
// of them. The caches depend only on the set and on a metadata image, so a rollback need not restore them.
type topicSubscriptions struct {
	counts nameCounts
	total  int // the sum of counts

	names   []string     // the keys of counts, sorted; nil after the set has changed
	summary topicSummary // zero after the set has changed
}

// topicSummary describes the subscribed topics that exist in a metadata image.
type topicSummary struct {
	image      *meta.Image
	hash       int64 // their metadataHash
	partitions int
}

// replace ends one subscription to each topic in before, and begins one to each topic in after.
func (t *topicSubscriptions) replace(before, after []string) {
	if slices.Equal(before, after) {
		return
	}
	if t.counts == nil {
		t.counts = nameCounts{}
	}
	oldSize := len(t.counts)
	t.counts.add(1, after...)
	unionSize := len(t.counts)
	t.counts.add(-1, before...)
	t.total += len(after) - len(before)
	if unionSize != oldSize || unionSize != len(t.counts) {
		t.names, t.summary = nil, topicSummary{}
	}
}

// sortedNames returns the subscribed topics. The caller must not change the result.
func (t *topicSubscriptions) sortedNames() []string {
	if t.names == nil {
		t.names = t.counts.sortedNames()
	}
	return t.names
}

// summarize returns the summary of the subscribed topics in img.
func (t *topicSubscriptions) summarize(img *meta.Image) topicSummary {
	if t.summary.image != img {
		t.summary = topicSummary{image: img, hash: metadataHash(img, t.sortedNames())}
		for _, name := range t.sortedNames() {
			t.summary.partitions += int(partitionCount(img, name))
		}
	}
	return t.summary
}

// assignmentSize returns the size of an assignment of the subscribed topics to that many members.
func (t *topicSubscriptions) assignmentSize(members int, img *meta.Image) assignmentSize {
	return assignmentSize{
		members:       members,
		partitions:    t.summarize(img).partitions,
		subscriptions: t.total,
		topics:        len(t.counts),
	}
}
