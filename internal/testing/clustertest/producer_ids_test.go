//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestInitProducerID_WithoutAQuorumIsRetriable(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		broker := c.Client().SeedBrokers()[0]
		initProducer := func() kerr.Code {
			resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), broker)
			c.must(err)
			return kerr.Code(resp.ErrorCode)
		}
		c.Node(1).Stop()
		began := time.Now()
		if code := initProducer(); code != kerr.CoordinatorLoadInProgress || time.Since(began) > 2*time.Second {
			t.Errorf("got %v after %v", code, time.Since(began))
		}
		c.Node(1).Start()
		time.Sleep(time.Minute)
		if code := initProducer(); code != kerr.None {
			t.Errorf("with the quorum back: %v", code)
		}
	})
}
