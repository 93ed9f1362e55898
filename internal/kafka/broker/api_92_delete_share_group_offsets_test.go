package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
)

// movingGroups loses its groups just before the last step of a deletion of share offsets.
type movingGroups struct{ Groups }

func (g movingGroups) Submit(partition int32, in group.Input, reply func(group.Output)) {
	if _, isLastStep := in.(*group.ShareStateDeleted); isLastStep {
		reply(in.Reject(kerr.NotCoordinator))
		return
	}
	g.Groups.Submit(partition, in, reply)
}

func TestDeleteShareGroupOffsetsReportsAMovedCoordinatorAtTheTopLevel(t *testing.T) {
	f := startWithShares(t, nil, func(c *Config) { c.Groups = movingGroups{c.Groups} })
	f.topic("t", 1)
	s := &groupSession{t: t, f: f, ids: map[string]string{}, label: "share", cl: f.client()}
	s.alterShares("g", "t", 0)
	req := &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}},
	}
	resp := roundTrip[*kmsg.DeleteShareGroupOffsetsResponse](f.dial(), req, 0)
	if kerr.Code(resp.ErrorCode) != kerr.NotCoordinator {
		t.Errorf("DeleteShareGroupOffsets = %+v; want NOT_COORDINATOR at the top level", resp)
	}
}
