//go:build long

package clustertest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// KAFKA-5413: an old cleaner joined segments whose offsets are more than 2^31 apart.
func TestDisk_AnOverflowedSegmentIsNotRenumbered(t *testing.T) {
	t.Parallel()
	const far = 1<<31 + 1000
	for _, offsets := range [][]uint64{
		{0, 1, far}, {0, far, far + 1}, {0, far, far + 50}, {0, 1<<31 - 1, 1 << 31}, {0, 1<<31 + 1, 1<<31 + 2},
	} {
		t.Run(fmt.Sprint(offsets), func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, cluster *Cluster) {
				c, n := compactedTopic{cluster}, cluster.Node(2)
				c.CreateTopicOn("t", []int32{2}, "cleanup.policy=compact")
				for _, key := range []string{"a", "b", "c"} {
					c.put(c.Producer(), key, "value")
				}
				n.Stop()
				var want []byte
				editSegment(t, n, firstSegment, func(log []byte) []byte {
					for i, offset := range offsets {
						binary.BigEndian.PutUint64(log[i*len(log)/len(offsets):], offset)
					}
					want = bytes.Clone(log)
					return log
				})
				c.must(vfs.WriteInPlace(n.Disk, fmt.Sprintf("/data/t-0/%020d.log", far+100), nil, true))
				c.must(n.Disk.Remove("/data/t-0/00000000000000000003.snapshot"))
				n.Start()
				time.Sleep(30 * time.Second)
				fetchCommittedOnce(t, n, 0, 1<<20)
				if got, err := vfs.ReadFile(n.Disk, firstSegment); err != nil || !bytes.Equal(got, want) {
					t.Errorf("the segment was changed (%v)", err)
				}
				if !strings.Contains(n.Log(), "more than 2^31 after the start of its segment") {
					t.Error("the log does not name the cause")
				}
			})
		})
	}
}
