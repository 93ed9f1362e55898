package broker

import (
	"maps"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/peer"
)

// ServeApiVersions returns the APIs of the connection's listener, and the features of the cluster.
func (b *Broker) ServeApiVersions(r *wire.Request, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if r.Version >= 3 {
		if !isSoftwareName(req.ClientSoftwareName) || !isSoftwareName(req.ClientSoftwareVersion) {
			resp.ErrorCode = int16(kerr.InvalidRequest)
			r.Reply(resp)
			return
		}
		r.Conn.Software, r.Conn.SoftwareVersion = req.ClientSoftwareName, req.ClientSoftwareVersion
	}
	// Since version 5, the sender may name the cluster and the node that it expects to reach.
	self := peer.Identity{ClusterID: b.cfg.ClusterID, NodeID: int32(b.cfg.NodeID)}
	if code := self.CheckRecipient(req); code != kerr.None {
		resp.ErrorCode = int16(code)
		r.Reply(resp)
		return
	}
	resp.ApiKeys = r.Conn.Table().APIVersions()
	if b.cfg.TelemetryIfSubscribed && !b.telemetry.HasSubscriptions() {
		resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == int16(kmsg.GetTelemetrySubscriptions) || k.ApiKey == int16(kmsg.PushTelemetry)
		})
	}
	b.fillFeatures(resp, r.Version)
	b.acceptDelegation(r, &req.UnknownTags, &resp.UnknownTags)
	r.Reply(resp)
}

// isSoftwareName reports whether s consists of letters, digits, dashes and dots, and begins and ends with a
// letter or a digit.
func isSoftwareName(s string) bool {
	for i := range len(s) {
		c := s[i]
		inner := i > 0 && i < len(s)-1
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !alnum && !(inner && (c == '-' || c == '.')) {
			return false
		}
	}
	return s != ""
}

// featureAPIs lists the features that imply an API. A client that sees the feature uses the API, so the
// feature is advertised only if the API is served.
var featureAPIs = [...]struct {
	feature string
	key     kmsg.Key
}{
	{meta.FeatureTransaction, kmsg.EndTxn},
	{meta.FeatureGroup, kmsg.ConsumerGroupHeartbeat},
	{meta.FeatureShare, kmsg.ShareGroupHeartbeat},
	{meta.FeatureStreams, kmsg.StreamsGroupHeartbeat},
}

// isFeatureServed reports whether the API that a feature implies, if any, is in apis, which is sorted by key.
func isFeatureServed(feature string, apis []kmsg.ApiVersionsResponseApiKey) bool {
	for _, f := range featureAPIs {
		if f.feature == feature {
			i := sort.Search(len(apis), func(i int) bool { return apis[i].ApiKey >= int16(f.key) })
			return i < len(apis) && apis[i].ApiKey == int16(f.key)
		}
	}
	return true
}

func (b *Broker) fillFeatures(resp *kmsg.ApiVersionsResponse, version int16) {
	if version < 3 || b.cfg.ZooKeeper != nil { // ZooKeeper mode has no features.
		return
	}
	supported := meta.SupportedFeatures()
	for _, name := range slices.Sorted(maps.Keys(supported)) {
		f := supported[name]
		// Clients that use version 3 fail on a feature whose minimum level is 0 (KAFKA-17011).
		if !isFeatureServed(name, resp.ApiKeys) || f.Min == 0 && version < 4 {
			continue
		}
		row := kmsg.NewApiVersionsResponseSupportedFeature()
		row.Name, row.MinVersion, row.MaxVersion = name, f.Min, f.Max
		resp.SupportedFeatures = append(resp.SupportedFeatures, row)
	}
	img := b.Image()
	resp.FinalizedFeaturesEpoch = img.Offset
	finalized := img.Features()
	if b.cfg.KRaftVersion != nil {
		finalized = img.FinalizedFeatures(b.cfg.KRaftVersion())
	}
	for _, name := range slices.Sorted(maps.Keys(finalized)) {
		level := finalized[name]
		if level == 0 || !isFeatureServed(name, resp.ApiKeys) {
			continue
		}
		row := kmsg.NewApiVersionsResponseFinalizedFeature()
		row.Name, row.MinVersionLevel, row.MaxVersionLevel = name, level, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, row)
	}
}
