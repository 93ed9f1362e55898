package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/controller/controllerapi"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/peer"
)

// serveAPIVersions returns the APIs of the connection's listener, and the features of the cluster.
func (b *Broker) serveAPIVersions(r *wire.Request, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if r.Version >= 3 {
		if !isSoftwareName(req.ClientSoftwareName) || !isSoftwareName(req.ClientSoftwareVersion) {
			resp.ErrorCode = int16(kerr.InvalidRequest)
			r.Reply(resp)
			return
		}
		r.Conn.SetSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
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
	if b.cfg.ZooKeeper == nil { // ZooKeeper mode has no features.
		controllerapi.AddFeatures(resp, r.Version, b.Image(), b.cfg.KRaftVersion())
	}
	b.acceptDelegation(r, &req.UnknownTags, &resp.UnknownTags)
	r.Reply(resp)
}

// isSoftwareName reports whether s consists of letters, digits, dashes and dots, and begins and ends with a
// letter or a digit.
func isSoftwareName(s string) bool {
	for i := range len(s) {
		c := s[i]
		inner := i > 0 && i < len(s)-1
		isSeparator := inner && (c == '-' || c == '.')
		if !isAlphanumeric(c) && !isSeparator {
			return false
		}
	}
	return s != ""
}

// isAlphanumeric reports whether c is an ASCII letter or digit.
func isAlphanumeric(c byte) bool {
	isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	isDigit := '0' <= c && c <= '9'
	return isLetter || isDigit
}
