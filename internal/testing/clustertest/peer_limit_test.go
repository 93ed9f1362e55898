//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestOnlyTheConnectionLimitChangesThroughAnotherBroker(t *testing.T) {
	t.Parallel()
	for _, config := range []Config{{Combined: 1, Brokers: 1}, {ZooKeepers: 1, Brokers: 2}} {
		Run(t, config, func(t *testing.T, c *Cluster) {
			time.Sleep(time.Second)
			for _, tc := range []struct {
				broker, key, value string
				accepted           bool
			}{
				{"2", "max.connections", "500", true},
				{"2", "listener.name.plaintext.max.connections", "400", true},
				{"2", "max.connections", "many", false},
				{"2", "num.io.threads", "9", false},
				{"7", "max.connections", "500", false},
			} {
				req := kmsg.NewPtrIncrementalAlterConfigsRequest()
				req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: tc.broker,
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: tc.key, Value: &tc.value}},
				}}
				resp, err := req.RequestWith(t.Context(), c.Node(1))
				c.must(err)
				time.Sleep(time.Second)
				stored := c.Node(2).Server().Image().Config(meta.ConfigBroker, tc.broker)[tc.key]
				code := resp.Resources[0].ErrorCode
				if (code == 0) != tc.accepted || (stored == tc.value) != tc.accepted {
					t.Errorf("%+v: code %d, stored %q", tc, code, stored)
				}
			}
		})
	}
}
