package raft

import (
	"strings"
	"testing"
	"time"
)

// Calls between members travel in Kafka's Envelope request, which users of this package do not know about.
func TestErrorsOfCallsNameTheAddressAndNotTheKafkaRequest(t *testing.T) {
	check := func(c *cluster, err error, text string, matches ...error) {
		c.Helper()
		if wantError(c, err, text, matches...); strings.Contains(err.Error(), "Envelope") {
			c.Errorf("the error names Kafka's request: %v", err)
		}
	}
	t.Run("no connection", func(t *testing.T) {
		withCluster(t, 2, func(c *cluster) {
			c.start(1)
			check(c, c.nodes[1].Read(c.ctx(), nil), "member 2 does not answer: call to host2:7000: ")
		})
	})
	t.Run("lost answer", func(t *testing.T) {
		withCluster(t, 3, func(c *cluster) {
			c.startLedByOne()
			c.net.Block(host(1), host(2))
			time.AfterFunc(100*time.Millisecond, func() { c.net.Reset(host(1), host(2)) })
			check(c, c.tryPropose(2, "x"), "no answer came (call to host1:7000: ", ErrOutcomeUnknown)
		})
	})
}
