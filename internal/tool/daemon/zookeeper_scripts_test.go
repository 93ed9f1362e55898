package daemon

import (
	"strings"
	"testing"
)

func TestStartsZooKeeper(t *testing.T) {
	for line, want := range map[string]bool{
		"/opt/bin/kalda zookeeper zoo.cfg":             true,
		"kalda zookeeper-server-start zoo.cfg":         true,
		"bin/zookeeper-server-start.sh zoo.cfg":        true,
		"kalda zkServer start-foreground":              true,
		"kalda zookeeper-server-start -daemon zoo.cfg": false,
		"kalda zookeeper-shell zookeeper":              false,
		"kalda zkServer status":                        false,
		"kalda server zookeeper":                       false,
		"kalda":                                        false,
		"":                                             false,
	} {
		if got := isZooKeeperCommandLine(strings.Fields(line)); got != want {
			t.Errorf("startsZooKeeper(%q) = %v", line, got)
		}
	}
}
