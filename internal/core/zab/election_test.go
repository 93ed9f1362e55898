package zab

import (
	"strings"
	"testing"
)

func TestAnEmptiedServerFollowsTheLatestHistory(t *testing.T) {
	// Server 1 is empty, and only server 3 has the last acknowledged writes.
	cases := map[string]string{
		// Server 3 serves epoch 2 and was elected at 1.5. Server 2 is cut off, and restarts as server 1 joins it.
		"after failing to join a lagging follower": `
			looking 2 vote=2 epoch=2 zxid=2.3; wait 200; closed 1; wait 600; closed 2; flushed
			leading 3 vote=3 epoch=2 zxid=1.5; looking 2 vote=2 epoch=2 zxid=2.3 round=2; wait 200; wait 200`,
		// Server 2 leads on the first vote of server 1, and does not serve yet.
		"beside a waiting leader that logged nothing in its epoch": `
			looking 2 vote=2 epoch=2 zxid=1.4; wait 100; looking 3 vote=3 epoch=2 zxid=2.5; wait 100
			leading 2 vote=2 epoch=2 zxid=1.4; wait 100`,
		"beside a waiting leader that logged one write in its epoch": `
			looking 2 vote=2 epoch=2 zxid=2.1; wait 100; looking 3 vote=3 epoch=2 zxid=2.5; wait 100
			leading 2 vote=2 epoch=2 zxid=2.1; wait 100`,
	}
	for name, inputs := range cases {
		t.Run(name, func(t *testing.T) {
			s := &script{}
			for line := range strings.SplitSeq(strings.ReplaceAll("start members=123; flushed"+inputs, ";", "\n"), "\n") {
				s.out.WriteString(strings.TrimSpace(line) + "\n")
				s.step(line)
			}
			if got := s.node.Status().Leader; got != 3 {
				t.Errorf("server 1 follows server %d; want 3\n%s", got, s.out.String())
			}
		})
	}
}
