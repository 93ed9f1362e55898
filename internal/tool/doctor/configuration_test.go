package doctor

import (
	"path/filepath"
	"testing"
)

func TestABrokenFileIsTakenForTheRightServer(t *testing.T) {
	p := newHealthyNode(t)
	for _, test := range []struct {
		name, text  string
		isZooKeeper bool
	}{
		{"zoo.cfg", "", true},
		{"zoo.cfg", `dataDir=C:\users`, true},
		{"zookeeper.properties", "# nothing", true},
		{"other.conf", "datadir=/data\nclientport=2181", true},
		{"other.conf", "dataDir=", true},
		{"server.properties", "", false},
		{"zookeeper-mode.properties", "broker.id=x", false},
		{"kafka.cfg", "node.id=x", false},
	} {
		file := filepath.Join(p.dir, test.name)
		p.write(file, test.text)
		if got := isZooKeeperConfig(file); got != test.isZooKeeper {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
