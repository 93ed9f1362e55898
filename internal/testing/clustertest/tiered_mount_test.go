//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTiered_DeletionWarnsIfTheMountIsMissing(t *testing.T) {
	t.Parallel()
	properties := slices.Concat(tieringProperties, []string{"kalda.remote.storage.url=file:///remote"})
	for _, missing := range []bool{false, true} {
		t.Run(fmt.Sprint(missing), func(t *testing.T) {
			Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, cluster *Cluster) {
				c, want := tieredCluster{cluster}, 0
				c.CreateTopicOn("t", []int32{1}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.addSegments("a", "b")
				if missing {
					c.hideObjects()
					want = 1
				}
				_, err := c.Admin().DeleteTopic(t.Context(), "t")
				c.must(err)
				time.Sleep(time.Minute)
				if got := strings.Count(c.Node(1).Log(), "a segment to delete is not in the store"); got != want {
					t.Errorf("%d warnings, want %d", got, want)
				}
			})
		})
	}
}
