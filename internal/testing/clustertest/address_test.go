//go:build long

package clustertest

import (
	"errors"
	"testing"
)

func TestSameAddress_IsRefusedWhileItsBrokerLives(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, _ metadataStore, brokers []*Node) {
		n := c.Add(9, Broker, "advertised.listeners=PLAINTEXT://"+brokers[0].Addr())
		_ = wantStartRefused(t, n, "is already registered at "+brokers[0].Addr())
		c.Produce("t", 0, "a")
		n.Properties = nil
		n.Start()
	})
}

func TestSameAddress_IsTakenOverFromACrashedBroker(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(_ *testing.T, c *Cluster, _ metadataStore, brokers []*Node) {
		old := brokers[1]
		c.PowerOff(LoseUnsynced, old)
		n := c.Add(9, Broker)
		n.Host = old.Host
		n.Start()
	})
}

func TestSameAddress_IsRefusedWhenBothBrokersStartAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster) {
		first := c.Add(8, Broker)
		second := c.Add(9, Broker, "advertised.listeners=PLAINTEXT://"+first.Addr())
		first.Launch()
		second.Launch()
		if errors.Join(first.AwaitStarted(), second.AwaitStarted()) == nil {
			t.Errorf("two brokers have joined at %s", first.Addr())
		}
	})
}
