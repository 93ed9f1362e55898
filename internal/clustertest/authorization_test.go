package clustertest_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clustertest"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestACLCallsWithoutAnAuthorizer(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		create := &kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 2)}
		remove := &kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 2)}
		for _, n := range c.Nodes {
			ask := func(req kmsg.Request) kmsg.Response {
				resp, err := n.Request(t.Context(), req)
				if err != nil {
					t.Fatal(err)
				}
				return resp
			}
			for api, code := range map[string]int16{
				"DescribeAcls": ask(kmsg.NewPtrDescribeACLsRequest()).(*kmsg.DescribeACLsResponse).ErrorCode,
				"CreateAcls":   ask(create).(*kmsg.CreateACLsResponse).Results[1].ErrorCode,
				"DeleteAcls":   ask(remove).(*kmsg.DeleteACLsResponse).Results[1].ErrorCode,
			} {
				if kerr.Code(code) != kerr.SecurityDisabled {
					t.Errorf("%s on node %d: %v", api, n.ID, kerr.Code(code))
				}
			}
		}
	})
}
