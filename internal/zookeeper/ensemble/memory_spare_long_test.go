//go:build long

package ensemble

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

func TestMemory_NotificationsUseFreeMemory(t *testing.T) {
	withStandalone(t, roomyMemory, func(t *testing.T, m *member) {
		slow, s := m.session(), m.session()
		path := "/" + strings.Repeat("n", 500_000)
		s.create(path, "", 0)
		slow.must(jute.OpAddWatch, &jute.AddWatchRequest{Path: path}, nil)
		for _, want := range []int{2, 1} { // after 12 and 24 MB
			for range 24 {
				s.must(jute.OpSetData, setOf(path, 1), nil)
			}
			time.Sleep(time.Second)
			if got := m.conns.count(); got != want {
				t.Errorf("%d connections are open, want %d", got, want)
			}
		}
	})
}

func TestMemory_AFollowersQueuesUseFreeMemory(t *testing.T) {
	for _, slowPart := range []string{"link", "disk"} {
		withCluster(t, 3, roomyMemory, func(t *testing.T, c *cluster) {
			leader, followers := c.settle()
			s, slow := leader.session(), followers[0]
			service := slow.service.Load()
			resume := c.net.Heal
			if slowPart == "link" {
				c.net.Block(leader.name, slow.name)
			} else {
				resume = slow.stallDisk()
			}
			for range 19 {
				s.must(jute.OpSetData, setOf("/", 1_000_000), nil)
			}
			resume()
			c.settle()
			if slow.service.Load() != service {
				t.Errorf("the follower with a slow %s has left the quorum", slowPart)
			}
		})
	}
}
