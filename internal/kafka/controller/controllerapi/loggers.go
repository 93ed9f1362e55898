package controllerapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/controller"
)

func isLogger(resource kmsg.IncrementalAlterConfigsRequestResource) bool {
	return resource.ResourceType == kmsg.ConfigResourceTypeBrokerLogger
}

// alterConfigsWithLoggers changes this node's log levels and passes the other resources to the controller.
// Log levels are not metadata, so a standby controller can change them too. As in Apache Kafka, changing
// those of a controller needs CLUSTER_ACTION, whereas changing those of a broker needs ALTER_CONFIGS.
func (s *Server) alterConfigsWithLoggers(
	req *kmsg.IncrementalAlterConfigsRequest, from controller.Origin, reply func(kmsg.Response),
) {
	denied := s.Authorizer.SessionForOrigin(from, req,
		authorizer.Needs{Cluster: acl.ClusterAction}).AuthorizeClusterForAPI()
	var answers []kmsg.IncrementalAlterConfigsResponseResource
	for _, resource := range req.Resources {
		if !isLogger(resource) {
			continue
		}
		answer := kmsg.NewIncrementalAlterConfigsResponseResource()
		answer.ResourceType, answer.ResourceName = resource.ResourceType, resource.ResourceName
		if denied == kerr.None {
			answer.ErrorCode, answer.ErrorMessage = s.AlterLoggers(&resource, req.ValidateOnly)
		} else {
			answer.ErrorCode, answer.ErrorMessage = int16(denied), new(acl.DenialMessage(denied))
		}
		answers = append(answers, answer)
	}
	rest := *req
	rest.Resources = slices.DeleteFunc(slices.Clone(req.Resources), isLogger)
	if len(rest.Resources) == 0 {
		reply(&kmsg.IncrementalAlterConfigsResponse{Version: req.Version, Resources: answers})
		return
	}
	s.Controller.Handle(&rest, from, func(resp kmsg.Response) {
		if altered, ok := resp.(*kmsg.IncrementalAlterConfigsResponse); ok {
			altered.Resources = append(altered.Resources, answers...)
		}
		reply(resp)
	})
}
