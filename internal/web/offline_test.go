//go:build long

package web_test

import (
	"testing"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestSearchAndDownloadNameAnOfflinePartition(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1, Brokers: 1})
	c.CreateTopicOn("t", []int32{2})
	c.Node(2).Stop()
	v := visit(t, c.Node(1))
	v.expect("/topics/t/download", `^503 .*partition 0 of t is offline`, `\n`)
	v.expect("/topics/t/search?value=x", `partition 0 of t is offline`, `\n`)
}
