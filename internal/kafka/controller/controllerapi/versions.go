package controllerapi

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/peer"
)

func (s *Server) serveAPIVersions(r *wire.Request, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if code := (peer.Identity{ClusterID: s.ClusterID, NodeID: s.NodeID}).CheckRecipient(req); code != kerr.None {
		resp.ErrorCode = int16(code)
		r.Reply(resp)
		return
	}
	resp.ApiKeys = r.Conn.Table().APIVersions()
	AddFeatures(resp, r.Version, s.Controller.Image(), s.Quorum.Status().KRaftVersion)
	r.Reply(resp)
}

// AddFeatures adds the supported and the finalized features to a response of the given version.
func AddFeatures(resp *kmsg.ApiVersionsResponse, version int16, img *meta.Image, kraftVersion int16) {
	supported := meta.SupportedFeatures()
	names := slices.AppendSeq(make([]string, 0, len(supported)), maps.Keys(supported))
	slices.Sort(names)
	for _, name := range names {
		levels := supported[name]
		if levels.Min == 0 && version < 4 {
			continue // These clients refuse a minimum of zero (KAFKA-17011).
		}
		f := kmsg.NewApiVersionsResponseSupportedFeature()
		f.Name, f.MinVersion, f.MaxVersion = name, levels.Min, levels.Max
		resp.SupportedFeatures = append(resp.SupportedFeatures, f)
	}
	resp.FinalizedFeaturesEpoch = img.Offset
	finalized := img.FinalizedFeatures(kraftVersion)
	for _, name := range slices.Sorted(maps.Keys(finalized)) {
		f := kmsg.NewApiVersionsResponseFinalizedFeature()
		f.Name, f.MinVersionLevel, f.MaxVersionLevel = name, finalized[name], finalized[name]
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
	}
}
