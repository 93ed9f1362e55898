//go:build long

package clustertest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/testing/errorcodes"
)

var singleBrokerModes = map[string]Config{"KRaft": {Combined: 1}, "ZooKeeper": {ZooKeepers: 1, Brokers: 1}}

func TestEveryServedAPIHasPermittedErrorCodes(t *testing.T) {
	t.Parallel()
	for _, config := range singleBrokerModes {
		config.OnWrongErrorCode = func(err error) { t.Error(err) }
		Run(t, config, func(t *testing.T, c *Cluster) {
			listeners := []string{c.Node(1).Addr()}
			if config.Combined > 0 {
				listeners = append(listeners, c.Node(1).ControllerAddr())
			}
			// Only a node with an HTTP listener serves these two.
			keys := []int16{int16(kmsg.GetTelemetrySubscriptions), int16(kmsg.PushTelemetry)}
			for _, addr := range listeners {
				req := kmsg.NewPtrApiVersionsRequest()
				req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
				resp, err := c.Request(t.Context(), addr, req)
				c.must(err)
				versions := resp.(*kmsg.ApiVersionsResponse)
				c.must(kerr.ErrorForCode(versions.ErrorCode))
				for _, api := range versions.ApiKeys {
					keys = append(keys, api.ApiKey)
				}
			}
			for _, key := range keys {
				if !errorcodes.HasAPI(key) {
					t.Errorf("errorcodes/permitted.txt has no row for %s", kmsg.NameForKey(key))
				}
			}
		})
	}
}

func TestMetadataShowsADeletionBeforeItCreatesTheTopicAgain(t *testing.T) {
	t.Parallel()
	for mode, config := range singleBrokerModes {
		Run(t, config, func(t *testing.T, c *Cluster) {
			req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
			c.CreateTopic("t", 1, 1)
			_, err := c.Admin().DeleteTopic(t.Context(), "t")
			c.must(err)
			resp, err := req.RequestWith(t.Context(), c.Node(1))
			c.must(err)
			if got := resp.Topics[0]; got.ErrorCode != kerr.UnknownTopicOrPartition.Code {
				t.Errorf("%s: after the deletion: %+v", mode, got)
			}
			if config.Combined > 0 { // ZooKeeper may still hold the old topic, so that the client has to ask again.
				c.AwaitISR("t", 0, 1)
			}
		})
	}
}
