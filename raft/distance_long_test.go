//go:build long

package raft

import (
	"testing"
	"time"
)

func TestADistantCommitTakesOneRoundTrip(t *testing.T) {
	for _, callers := range []int{1, 3, 100} {
		for _, pause := range []time.Duration{50 * time.Microsecond, 2 * roundTrip} {
			withCluster(t, 3, func(c *cluster) {
				c.startDistant()
				c.roundTripsPerCommand(callers, pause)
				got := c.roundTripsPerCommand(callers, pause)
				c.Logf("%d callers, pauses of up to %v: %.3f round trips", callers, pause, got)
				if got > 1.15 {
					c.Error("commands wait for a fetch")
				}
				c.expect(2, c.read(1)...)
			})
		}
	}
}

func TestAPipelineSurvivesFaultsWithoutAnElection(t *testing.T) {
	for name, fault := range map[string]func(*cluster){
		"reset":      func(c *cluster) { c.net.Reset(host(1), host(2)); c.net.Reset(host(1), host(3)) },
		"slow syncs": func(c *cluster) { c.delaySyncs(2*time.Second, 2, 3) },
		"longer way": func(c *cluster) { c.net.SetLatency(150 * time.Millisecond) },
		"short way":  func(c *cluster) { c.net.SetLatency(200 * time.Microsecond) },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, func(c *cluster) {
				c.startDistant()
				term, stop := c.nodes[1].Status().Term, c.keepLoadOn(1)
				time.Sleep(time.Second)
				fault(c)
				time.Sleep(2 * time.Second)
				stop()
				c.delaySyncs(0, 2, 3)
				c.expect(2, c.read(1)...)
				if now := c.nodes[2].Status().Term; now != term {
					c.Errorf("the term rose from %d to %d", term, now)
				}
			})
		})
	}
}
