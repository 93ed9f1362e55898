package txnclient

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestAnErrorForAWholeVerificationRequestIsRetriable(t *testing.T) {
	for failure, want := range map[kerr.Code]kerr.Code{
		kerr.UnknownServerError: kerr.NotEnoughReplicas, kerr.InvalidRequest: kerr.NotEnoughReplicas,
		kerr.ClusterAuthorizationFailed: kerr.InvalidTxnState, // No retry can succeed.
	} {
		var got []kerr.Code
		done := func(codes Codes) { got = append(got, produceCode(codes("t", 0))) }
		sendVerifications(func(kmsg.Request) (kmsg.Response, error) {
			return &kmsg.AddPartitionsToTxnResponse{ErrorCode: int16(failure)}, nil
		}, []verifyItem{{&txn.AddPartitions{ID: "a"}, done}, {&txn.AddPartitions{ID: "b"}, done}})
		if !slices.Equal(got, []kerr.Code{want, want}) {
			t.Errorf("%v became %v, want %v", failure, got, want)
		}
	}
}
