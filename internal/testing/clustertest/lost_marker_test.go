//go:build long

package clustertest

import (
	"testing"
	"time"
)

// Without syncs the power cut takes the abort marker, and the next commit marker shows the aborted record.
func TestSyncedAbortIsNotDecidedAnewAfterAPowerCut(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Properties: []string{"kalda.durability=sync"}}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{1}, "flush.messages=1")
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn("t", []int32{1})
		p := newTxnProducer(t, c, true)
		p.write(1)
		time.Sleep(30 * time.Second)
		p.end(false)
		time.Sleep(100 * time.Millisecond)
		c.PowerOff(LoseUnsynced, c.Node(1))
		c.Start()
		p.write(2)
		p.end(true)
		p.wantOutcome(2)
	})
}
