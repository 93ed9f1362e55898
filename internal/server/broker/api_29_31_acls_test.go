package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestACLCallsWithoutAnAuthorizer(t *testing.T) {
	c := startWithShares(t, nil).raw()
	for version := int16(1); version <= 3; version++ {
		create := &kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 2)}
		remove := &kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 2)}
		for api, code := range map[string]int16{
			"DescribeAcls": do[*kmsg.DescribeACLsResponse](c, kmsg.NewPtrDescribeACLsRequest(), version).ErrorCode,
			"CreateAcls":   do[*kmsg.CreateACLsResponse](c, create, version).Results[1].ErrorCode,
			"DeleteAcls":   do[*kmsg.DeleteACLsResponse](c, remove, version).Results[1].ErrorCode,
		} {
			if kerr.Code(code) != kerr.SecurityDisabled {
				t.Errorf("%s v%d: %v", api, version, kerr.Code(code))
			}
		}
	}
}
