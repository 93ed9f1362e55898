package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/objectstore/storetest"
)

// copyAfterDamage writes while the store is down, damages a file of the leader alone, and has it copy its log.
// The other replica then leads.
func (c tieredCluster) copyAfterDamage(write, damage func()) {
	c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
	c.CreateTopicOn("t", []int32{2, 3}, "remote.storage.enable=true", "segment.ms=5000")
	c.Store.SetFault(storetest.Down)
	write()
	damage()
	c.Store.SetFault(storetest.Healthy)
	c.Start()
	c.must(c.alter("local.retention.ms=1000"))
	c.awaitRemote()
	time.Sleep(time.Minute)
	c.Node(2).Stop()
}

func TestTiered_DamagedBaseOffsetIsNotCopied(t *testing.T) {
	for _, bit := range []byte{1, 2, 4} {
		t.Run(fmt.Sprint(bit), func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.copyAfterDamage(func() {
					for _, values := range [][]string{{"a", "b"}, {"c", "d", "e", "f"}, {"g"}, {"h"}} {
						if c.Produce("t", 0, values...); values[0] != "c" {
							time.Sleep(6 * time.Second)
						}
					}
				}, func() {
					editSegment(t, c.Node(2), "/data/t-0/00000000000000000002.log",
						func(b []byte) []byte { b[7] ^= bit; return b })
				})
				var got []string
				consumer := c.Client(kgo.ConsumeTopics("t"))
				for len(got) < 8 && (len(got) == 0 || got[len(got)-1] != "7h") {
					for _, r := range consumer.PollFetches(t.Context()).Records() {
						got = append(got, fmt.Sprint(r.Offset, string(r.Value)))
					}
				}
				wantValues(t, got, "0a", "1b", "2c", "3d", "4e", "5f", "6g", "7h")
			})
		})
	}
}

func TestTiered_DamagedTransactionIndexIsNotCopied(t *testing.T) {
	const entryBytes = 34
	for name, edit := range map[string]func([]byte) []byte{
		"producer of a middle entry": func(b []byte) []byte { b[entryBytes+9] ^= 16; return b },
		"emptied":                    func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.copyAfterDamage(func() {
					c.Produce("t", 0, "a")
					for _, id := range []string{"x", "y", "z"} {
						p := c.begin(id)
						c.transact(p, "aborted")
						c.must(p.EndTransaction(t.Context(), kgo.TryAbort))
					}
					time.Sleep(6 * time.Second)
					c.Produce("t", 0, "b")
				}, func() {
					c.Node(3).Stop()
					c.Node(2).Stop()
					editSegment(t, c.Node(2), "/data/t-0/00000000000000000000.txnindex", edit)
				})
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}
