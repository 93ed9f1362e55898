//go:build long

package migrate

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/znode"
)

func TestControllerAtAnotherMachinesAddressIsRefused(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		const override = "listeners=PLAINTEXT://node1:9092,CONTROLLER://:9093"
		n := f.Nodes[0]
		o := options{controllersOption: "1@zk1:9093", network: f.Net.Host(n.Host)}
		f.expectNoChange(n, o, "--override "+override)
		o.overrides = []string{override}
		f.convert(o, n)
	})
}

func TestDynamicListenersSurviveBothDirections(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		stored := znode.Config{
			"listeners":                      "PLAINTEXT://node1:9092,OUTSIDE://node1:9099",
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
		}
		f.putZnode("/config/brokers/1", stored.Encode())
		f.convert(options{}, f.Nodes...)
		f.start(kraftFile)
		_, err := f.Request(f.t.Context(), "node1:9099", kmsg.NewPtrMetadataRequest())
		f.must(err)
		_, err = f.Nodes[0].Request(f.t.Context(), &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
					Name: "listeners", Value: new("PLAINTEXT://node1:9092,CONTROLLER://node1:9093,OUTSIDE://node1:9098"),
				}},
			}},
		})
		f.must(err)
		f.stop()
		f.convert(rollbackOptions, f.Nodes...)
		stored["listeners"] = "PLAINTEXT://node1:9092,OUTSIDE://node1:9098"
		if got, _ := znode.DecodeConfig(f.tree()["/config/brokers/1"].Data); !maps.Equal(got, stored) {
			f.t.Errorf("the znode holds %v", got)
		}
	})
}
