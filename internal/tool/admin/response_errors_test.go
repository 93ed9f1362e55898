package admin

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
)

// fixedResponse is a fake server that gives the same response to every request.
type fixedResponse struct{ response kmsg.Response }

func (f fixedResponse) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return f.response, nil
}

func TestDescribeScram_ReportsErrors(t *testing.T) {
	var out strings.Builder
	resp := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	if err := describeScram(t.Context(), &cli.Env{Out: &out}, fixedResponse{resp}, entity{}); err == nil {
		t.Error("a refused request succeeded")
	}
	resp = &kmsg.DescribeUserSCRAMCredentialsResponse{Results: []kmsg.DescribeUserSCRAMCredentialsResponseResult{
		{User: "none", ErrorCode: kerr.ResourceNotFound.Code},
		{User: "u", ErrorCode: kerr.DuplicateResource.Code, ErrorMessage: new("twice")},
	}}
	const want = "Error retrieving SCRAM credential configs for user-principal 'u': ExecutionException: " +
		"org.apache.kafka.common.errors.DuplicateResourceException: twice\n"
	if err := describeScram(t.Context(), &cli.Env{Out: &out}, fixedResponse{resp}, entity{}); err != nil || out.String() != want {
		t.Errorf("%q, %v; want %q", &out, err, want)
	}
}

func TestAddReassignments_FailsUnlessUnauthorizedOrUnsupported(t *testing.T) {
	for cause, fails := range map[*kerr.Error]bool{
		kerr.ClusterAuthorizationFailed: false, kerr.UnsupportedVersion: false, kerr.RequestTimedOut: true,
	} {
		server := fixedResponse{&kmsg.ListPartitionReassignmentsResponse{ErrorCode: cause.Code}}
		if err := addReassignments(t.Context(), server, nil); (err != nil) != fails {
			t.Errorf("%s: addReassignments() = %v; want an error: %t", cause.Message, err, fails)
		}
	}
}
