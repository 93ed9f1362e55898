package meta

import (
	"slices"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
)

// Mirror returns a topic's mirror setting.
func (i *Image) Mirror(topic string) tags.MirrorSetting {
	return tags.ParseMirror(i.Config(ConfigTopic, topic)[tags.MirrorKey])
}

// mirrorStateDenial answers a client without ClusterAction. A forged or removed setting would hold up the
// promotion of other users' topics, or stop a topic's retention.
var mirrorStateDenial = Failure{
	kerr.ClusterAuthorizationFailed,
	"The setting " + tags.MirrorKey + ", a mirror's partitions and the topic " + mirrorlog.Topic + " belong to the cluster. Changing them needs ClusterAction.",
}

func (p *Planner) mayChangeMirrors() bool { return p.allowedOnCluster(acl.ClusterAction) }

// holdsMirrorState reports whether a new topic is a mirror, or takes a name of the mirrors' own topics.
func (t *NewTopic) holdsMirrorState() bool {
	isMarked := slices.ContainsFunc(t.Configs, func(c ConfigEntry) bool { return c.Name == tags.MirrorKey })
	return isMarked || isMirrorLog(collisionKey(t.Name))
}

func isMirrorLog(topic string) bool {
	return topic == mirrorlog.Topic || topic == mirrorlog.PrivateTopic
}

// checkMirrorChange allows only these changes of an existing topic's mirror setting, all with one source:
//
//	none <-> adopting -> mirroring <-> sealed -> none
//
// So a delayed tool cannot seal a topic that has been promoted, and a program that deletes the settings that
// it does not know cannot end a mirror.
func checkMirrorChange(topic string, from, to tags.MirrorSetting) Failure {
	var allowed bool
	switch sameSource := from.Source == to.Source; to.State {
	case tags.NoMirror:
		allowed = from.State != tags.Mirroring
	case tags.MirrorAdopting:
		allowed = from.State == tags.NoMirror
	case tags.Mirroring:
		allowed = sameSource && (from.State == tags.MirrorAdopting || from.State == tags.MirrorSealed)
	case tags.MirrorSealed:
		allowed = sameSource && from.State == tags.Mirroring
	case tags.MirrorInvalid:
	}
	if allowed || from == to {
		return Failure{}
	}
	return failf(kerr.PolicyViolation, "%s cannot be changed in this way. %s", tags.MirrorKey, from.Explain(topic))
}

// checkNoMirrorNeeds refuses the deletion of mirrorlog.Topic while a mirror remains, which would forget its
// stops and its pending audits. A topic that the mirrors cannot read may be deleted, because no failover
// works until it is gone.
func (p *Planner) checkNoMirrorNeeds(journal *Topic, alsoDeleted func(UUID) bool) Failure {
	isOffline := slices.ContainsFunc(journal.Partitions, func(n *Partition) bool { return n.Leader == NoNode })
	if isOffline || len(journal.Partitions) < mirrorlog.Partitions {
		return Failure{}
	}
	for t := range p.Image.Topics() {
		if p.Image.Mirror(t.Name).State != tags.NoMirror && !alsoDeleted(t.ID) {
			return failf(kerr.InvalidRequest, "%s cannot be deleted while a topic is a mirror: it records which copies have stopped. Promote or delete the mirrored topics first.",
				journal.Name)
		}
	}
	return Failure{}
}
