package controllerapi

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

const (
	endpointBrokers        int8  = 1
	endpointControllers    int8  = 2
	operationsNotRequested int32 = -1 << 31
)

// serveDescribeCluster answers DescribeCluster on a controller listener (KIP-919). The response lists the
// controllers and names the active one.
func (s *Server) serveDescribeCluster(r *wire.Request, req *kmsg.DescribeClusterRequest) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ControllerID, resp.ClusterAuthorizedOperations = -1, operationsNotRequested
	resp.EndpointType = endpointControllers
	img := s.Controller.Image()
	fail := func(code kerr.Code, text string) {
		resp.ErrorCode, resp.ErrorMessage = int16(code), &text
		r.Reply(resp)
	}
	kind := req.EndpointType
	if r.Version == 0 {
		kind = endpointBrokers
	}
	switch {
	case kind == endpointBrokers:
		fail(kerr.MismatchedEndpointType,
			"The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER")
		return
	case kind != endpointControllers:
		fail(kerr.UnsupportedEndpointType, "Unsupported endpoint type "+strconv.Itoa(int(kind)))
		return
	case !img.RegistersControllers():
		fail(kerr.UnsupportedVersion, "Direct-to-controller communication is not supported with the current MetadataVersion.")
		return
	}
	for c := range img.Controllers() {
		if e := meta.FindEndpoint(c.Endpoints, r.Conn.Listener); e != nil {
			row := kmsg.NewDescribeClusterResponseBroker()
			row.NodeID, row.Host, row.Port = int32(c.ID), e.Host, int32(e.Port)
			resp.Brokers = append(resp.Brokers, row)
		}
	}
	leader, _ := s.Quorum.Leader()
	resp.ClusterID, resp.ControllerID = s.ClusterID, int32(leader)
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = s.Authorizer.SessionFor(r).ClusterOperations()
	}
	r.Reply(resp)
}

func refuseDescribeCluster(_ kmsg.Request, code kerr.Code) kmsg.Response {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ErrorCode, resp.ErrorMessage = int16(code), new(acl.DenialMessage(code))
	return resp
}
