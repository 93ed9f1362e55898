package migrate

import (
	"testing"

	"github.com/kalda/kalda/internal/config"
)

func TestControllerBindHost(t *testing.T) {
	for _, c := range []struct{ bound, advertised, given, want string }{
		{"10.0.0.1", "10.0.0.1", "10.1.0.1", "10.1.0.1"},
		{"10.0.0.1", "k1", "k1-quorum", "k1-quorum"},
		{"0.0.0.0", "k1", "10.1.0.1", "10.1.0.1"},
		{"10.0.0.1", "192.0.2.1", "192.0.2.1", "10.0.0.1"},
		{"0.0.0.0", "k1", "k1-quorum", "0.0.0.0"},
	} {
		old, _, err := config.Parse(zooKeeperFile, "zookeeper.connect=zk1\nlisteners=PLAINTEXT://"+c.bound+":9092\n"+
			"advertised.listeners=PLAINTEXT://"+c.advertised+":9092", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := controllerBindHost(old, old.BrokerListeners[0], c.given); got != c.want {
			t.Errorf("%+v: the controller binds %s", c, got)
		}
	}
}
