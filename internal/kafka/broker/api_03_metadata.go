package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveMetadata describes brokers and topics. Missing topics that may be created automatically are created
// first.
func (b *Broker) serveMetadata(r *wire.Request, req *kmsg.MetadataRequest) {
	if !hasValidTopicRefs(req) {
		r.Reply(refuseMetadata(req))
		return
	}
	missing, denied := b.topicsToCreate(b.permissions(r), req)
	switch {
	case len(missing) == 0:
		b.describeMetadata(r, req, denied).send(r)
	case slices.ContainsFunc(missing, b.topicCreator.WasDeleted):
		// The client may be waiting for its deletion to take effect, and would take the new topic for the old one.
		// So it is told that the topic is missing, as by Apache Kafka.
		reply := b.describeMetadata(r, req, denied)
		b.topicCreator.CreateByName(missing, authorizer.OriginOf(r), func() {})
		reply.send(r)
	default:
		b.topicCreator.CreateByName(missing, authorizer.OriginOf(r), func() {
			b.describeMetadata(r, req, denied).send(r)
		})
	}
}

// hasValidTopicRefs reports whether a request identifies each topic in a valid way. Before version 12, a
// topic must have a name and no id. Since version 12, it must have a name or an id.
func hasValidTopicRefs(req *kmsg.MetadataRequest) bool {
	for i := range req.Topics {
		named, byID := req.Topics[i].Topic != nil, req.Topics[i].TopicID != noTopicID
		valid := named && !byID
		if req.Version >= 12 {
			valid = named || byID
		}
		if !valid {
			return false
		}
	}
	return true
}

func refuseMetadata(req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ControllerID = -1
	for i := range req.Topics {
		t := kmsg.NewMetadataResponseTopic()
		name := nullable.ValueOr(req.Topics[i].Topic, "")
		t.ErrorCode, t.Topic, t.TopicID = int16(kerr.InvalidRequest), &name, req.Topics[i].TopicID
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// topicsToCreate returns the missing topics that a request asks to have created. names holds the topics to
// create now, and denied holds the topics that the client may describe but not create.
func (b *Broker) topicsToCreate(
	client authorizer.Session, req *kmsg.MetadataRequest,
) (names []string, denied map[string]bool) {
	requested := req.Version < 4 || req.AllowAutoTopicCreation
	if !requested || len(req.Topics) == 0 || !b.cfg.Node.Bool(setting.AutoCreateTopicsEnable) {
		return nil, nil
	}
	img := b.Image()
	denied = map[string]bool{}
	for i := range req.Topics {
		name := req.Topics[i].Topic
		isMissing := name != nil && req.Topics[i].TopicID == noTopicID && img.Topic(*name) == nil
		if !isMissing || !client.AllowsForAPI(acl.Topic, *name) {
			continue
		}
		mayCreate := client.Allows(acl.Create, acl.Cluster, acl.ClusterName) ||
			client.Authorize(acl.Create, acl.Topic, *name)
		switch {
		case !mayCreate:
			denied[*name] = true
		case meta.TopicNameError(*name) == "":
			names = append(names, *name)
		}
	}
	return distinct(names), denied
}

// describeMetadata selects the brokers and topics of a reply from the current image. uncreatable holds the
// missing topics that the client wanted created, and may not create.
func (b *Broker) describeMetadata(
	r *wire.Request, req *kmsg.MetadataRequest, uncreatable map[string]bool,
) *metadataReply {
	client := b.permissions(r)
	img := b.Image()
	reply := &metadataReply{
		view:       metadataView{img: img, listener: r.Conn.Listener, version: r.Version},
		brokers:    b.state.AdvertisedBrokers(img, r.Conn, false),
		clusterID:  b.cfg.ClusterID,
		operations: operationsNotRequested,
	}
	reply.controller = b.advertisedController(reply.brokers, r)
	if req.IncludeClusterAuthorizedOperations && r.Version >= 8 && r.Version <= 10 {
		reply.operations = client.ClusterOperations()
	}
	selector := topicSelector{img: img, client: client, uncreatable: uncreatable}
	if req.Topics == nil || r.Version == 0 && len(req.Topics) == 0 {
		reply.listing = b.metadataListings.get(reply.view)
		reply.topics = selector.visible(reply.listing.topics)
	} else {
		reply.topics = selector.listed(req.Topics)
	}
	if req.IncludeTopicAuthorizedOperations {
		reply.topics = slices.Clone(reply.topics)
		for i := range reply.topics {
			if t := &reply.topics[i]; t.name != nil && t.code != kerr.TopicAuthorizationFailed {
				t.operations = client.Operations(acl.Topic, *t.name)
			}
		}
	}
	return reply
}

// topicSelector finds the topics that a Metadata request asks for, as far as its client may see them.
type topicSelector struct {
	img         *meta.Image
	client      authorizer.Session
	uncreatable map[string]bool
}

// visible returns the topics that the client may describe. It does not change all, and may return it.
func (s *topicSelector) visible(all []metadataTopic) []metadataTopic {
	isHidden := func(t metadataTopic) bool { return !s.client.AllowsForAPI(acl.Topic, *t.name) }
	firstHidden := slices.IndexFunc(all, isHidden)
	if firstHidden < 0 {
		return all
	}
	// They are counted first, so that a client with few rights causes little garbage.
	rest := all[firstHidden+1:]
	shown := make([]bool, len(rest))
	count := firstHidden
	for i := range rest {
		if !isHidden(rest[i]) {
			shown[i] = true
			count++
		}
	}
	list := append(make([]metadataTopic, 0, count), all[:firstHidden]...)
	for i := range rest {
		if shown[i] {
			list = append(list, rest[i])
		}
	}
	return list
}

// listed returns each of the topics once. If any of them has an id, those without one are ignored.
func (s *topicSelector) listed(topics []kmsg.MetadataRequestTopic) []metadataTopic {
	byID := slices.ContainsFunc(topics, func(t kmsg.MetadataRequestTopic) bool { return t.TopicID != noTopicID })
	sizeHint := min(len(topics), 1000) // In a larger request, most names may be duplicates.
	list := make([]metadataTopic, 0, sizeHint)
	seen := make(map[string]struct{}, sizeHint)
	for i := range topics {
		q := &topics[i]
		var key string
		switch {
		case byID && q.TopicID != noTopicID:
			key = string(q.TopicID[:])
		case !byID && q.Topic != nil:
			key = *q.Topic
		default:
			continue
		}
		if _, twice := seen[key]; twice {
			continue
		}
		seen[key] = struct{}{}
		if byID {
			list = append(list, s.byID(q.TopicID))
		} else {
			list = append(list, s.byName(q.Topic))
		}
	}
	return list
}

func (s *topicSelector) byID(id meta.UUID) metadataTopic {
	lookup := serving.LookupAuthorized(s.client, s.img, true, "", id)
	if lookup.Topic != nil {
		return describeTopic(lookup.Topic)
	}
	return metadataTopic{code: lookup.Code, id: id, operations: operationsNotRequested}
}

func (s *topicSelector) byName(name *string) metadataTopic {
	lookup := serving.LookupAuthorized(s.client, s.img, false, *name, noTopicID)
	if lookup.Topic != nil {
		return describeTopic(lookup.Topic)
	}
	t := metadataTopic{
		code: lookup.Code, name: name, isInternal: meta.IsInternalTopic(*name), operations: operationsNotRequested,
	}
	switch {
	case lookup.Code == kerr.TopicAuthorizationFailed:
		t.isInternal = false
	case s.uncreatable[*name]:
		t.code = kerr.TopicAuthorizationFailed
	case meta.TopicNameError(*name) != "":
		t.code = kerr.InvalidTopicException
	}
	return t
}

func describeTopic(t *meta.Topic) metadataTopic {
	return metadataTopic{
		name: &t.Name, id: t.ID, isInternal: meta.IsInternalTopic(t.Name), partitions: t.Partitions,
		source: t, operations: operationsNotRequested,
	}
}

// advertisedController returns the controller id for a response. In KRaft mode every broker forwards requests
// to the real controller (KIP-631), so it returns an unfenced broker that is chosen by the connection's id.
// In ZooKeeper mode brokers do not forward, so it returns the real controller.
func (b *Broker) advertisedController(list []serving.AdvertisedBroker, r *wire.Request) int32 {
	live := make([]meta.NodeID, 0, 16)
	for _, n := range list {
		if !n.Fenced && (b.cfg.ZooKeeper == nil || n.ID == b.cfg.ZooKeeper.ControllerID()) {
			live = append(live, n.ID)
		}
	}
	if len(live) == 0 {
		return -1
	}
	return int32(live[uint64(r.Conn.ID)%uint64(len(live))])
}
