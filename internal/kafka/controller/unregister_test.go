package controller_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/quorum"
)

func TestUnregisterController_AcceptsAVoterButNotTheActiveOne(t *testing.T) {
	f := newFixture(t)
	f.otherVoters = []quorum.NodeID{2}
	do[*kmsg.ControllerRegistrationResponse](f, &kmsg.ControllerRegistrationRequest{
		ControllerID: 2, IncarnationID: [16]byte{2},
	})
	for _, step := range []struct {
		id   int32
		want kerr.Code
	}{{1, kerr.InvalidRequest}, {2, kerr.None}, {2, kerr.ControllerIDNotRegistered}} {
		resp := do[*kmsg.UnregisterControllerResponse](f, &kmsg.UnregisterControllerRequest{ControllerID: step.id})
		if got := kerr.Code(resp.ErrorCode); got != step.want {
			t.Errorf("controller %d: %v, want %v", step.id, got, step.want)
		}
	}
}
