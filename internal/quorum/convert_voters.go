package quorum

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// wireListener is a listener of an AddRaftVoter or UpdateRaftVoter request. Both have the same fields.
type wireListener interface {
	kmsg.AddRaftVoterRequestListener | kmsg.UpdateRaftVoterRequestListener
}

// maxListeners bounds the endpoints of one voter, which every later voter set repeats.
const maxListeners = 32

func decodeVoter[L wireListener](d *requestDecoder, key kraft.Key, listeners []L) kraft.Voter {
	v := kraft.Voter{ReplicaKey: key}
	if len(listeners) > maxListeners {
		d.err = kerr.InvalidRequest
	}
	for _, listener := range listeners {
		l := kmsg.AddRaftVoterRequestListener(listener)
		if max(len(l.Name), len(l.Host)) > math.MaxUint8 {
			d.err = kerr.InvalidRequest
		}
		v.Endpoints = append(v.Endpoints, kraft.Endpoint{Name: strings.ToUpper(l.Name), Host: l.Host, Port: l.Port})
	}
	return v
}

func encodeListeners[L wireListener](v *kraft.Voter) (listeners []L) {
	for _, e := range v.Endpoints {
		listeners = append(listeners, L{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return listeners
}

// voterChange decodes the requests that change the voter set.
func (d *requestDecoder) voterChange(req kmsg.Request) kraft.Request {
	switch r := req.(type) {
	case *kmsg.AddRaftVoterRequest:
		d.checkClusterID(r.ClusterID)
		return &kraft.AddVoterRequest{
			Voter:            decodeVoter(d, kraft.Key{ID: r.VoterID, Dir: r.VoterDirectoryID}, r.Listeners),
			Timeout:          time.Duration(r.TimeoutMillis) * time.Millisecond,
			AckWhenCommitted: r.Version == 0 || r.AckWhenCommitted,
		}
	case *kmsg.RemoveRaftVoterRequest:
		d.checkClusterID(r.ClusterID)
		return &kraft.RemoveVoterRequest{Voter: kraft.Key{ID: r.VoterID, Dir: r.VoterDirectoryID}}
	case *kmsg.UpdateRaftVoterRequest:
		d.checkClusterID(r.ClusterID)
		v := decodeVoter(d, kraft.Key{ID: r.VoterID, Dir: r.VoterDirectoryID}, r.Listeners)
		v.MinVersion = r.KRaftVersionFeature.MinSupportedVersion
		v.MaxVersion = r.KRaftVersionFeature.MaxSupportedVersion
		return &kraft.UpdateVoterRequest{Voter: v, Epoch: kraft.Epoch(r.CurrentLeaderEpoch)}
	}
	d.err = kerr.InvalidRequest
	return nil
}

func (e requestEncoder) membershipRequest(body kraft.Request) kmsg.Request {
	switch r := body.(type) {
	case *kraft.AddVoterRequest:
		return &kmsg.AddRaftVoterRequest{
			ClusterID: e.clusterID, VoterID: r.Voter.ID, VoterDirectoryID: r.Voter.Dir,
			TimeoutMillis: int32(r.Timeout.Milliseconds()), AckWhenCommitted: r.AckWhenCommitted,
			Listeners: encodeListeners[kmsg.AddRaftVoterRequestListener](&r.Voter),
		}
	case *kraft.RemoveVoterRequest:
		return &kmsg.RemoveRaftVoterRequest{
			ClusterID: e.clusterID, VoterID: r.Voter.ID, VoterDirectoryID: r.Voter.Dir,
		}
	case *kraft.UpdateVoterRequest:
		return &kmsg.UpdateRaftVoterRequest{
			ClusterID: e.clusterID, VoterID: r.Voter.ID, VoterDirectoryID: r.Voter.Dir,
			CurrentLeaderEpoch: int32(r.Epoch),
			Listeners:          encodeListeners[kmsg.UpdateRaftVoterRequestListener](&r.Voter),
			KRaftVersionFeature: kmsg.UpdateRaftVoterRequestKRaftVersionFeature{
				MinSupportedVersion: r.Voter.MinVersion, MaxSupportedVersion: r.Voter.MaxVersion,
			},
		}
	case kraft.VersionsRequest:
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "kalda", "raft"
		if e.clusterID != nil {
			req.ClusterID, req.NodeID = e.clusterID, r.Node
		}
		return req
	}
	return nil
}

func voterResponse(req kmsg.Request, b *kraft.VoterResponse) kmsg.Response {
	resp := Refuse(req, b.Error, b.Message)
	if r, ok := resp.(*kmsg.UpdateRaftVoterResponse); ok {
		r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch = b.Leader, int32(b.Epoch)
		for _, at := range b.Endpoints {
			r.CurrentLeader.Host, r.CurrentLeader.Port = at.Host, int32(at.Port)
		}
	}
	return resp
}

// decodeVoterResponse returns nil for a response of any other API.
func decodeVoterResponse(resp kmsg.Response) kraft.Response {
	outcome := func(code int16, message *string) kraft.Response {
		status := kraft.Status{Error: kerr.Code(code)}
		return &kraft.VoterResponse{Status: status, Message: *cmp.Or(message, new(""))}
	}
	switch r := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		return outcome(r.ErrorCode, r.ErrorMessage)
	case *kmsg.RemoveRaftVoterResponse:
		return outcome(r.ErrorCode, r.ErrorMessage)
	case *kmsg.UpdateRaftVoterResponse:
		return outcome(r.ErrorCode, nil)
	case *kmsg.ApiVersionsResponse:
		out := &kraft.VersionsResponse{TopLevelError: kerr.Code(r.ErrorCode)}
		for _, f := range r.SupportedFeatures {
			if f.Name == record.FeatureKRaft {
				out.Min, out.Max = f.MinVersion, f.MaxVersion
			}
		}
		return out
	}
	return nil
}
