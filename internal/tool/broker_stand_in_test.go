package tool

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// replaceBroker kills a broker, and calls during while the broker's port answers each request with reply and
// closes the connection. It then starts the broker again.
func replaceBroker(t *testing.T, c *clustertest.Cluster, broker *clustertest.Node, reply string, during func()) {
	t.Helper()
	broker.Kill()
	listener, err := c.Net.Host(broker.Host).Listen(broker.Addr())
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				conn.Read(make([]byte, 4096))
				io.WriteString(conn, reply)
			}()
		}
	}()
	during()
	listener.Close()
	broker.Start()
}

// A container's port proxy accepts and closes connections while its server is down. The outage is longer than
// the minute for which franz-go retries that by default, and shorter than delivery.timeout.ms.
func TestSender_OutlastsAnOutageBehindAPortProxy(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		s := openCountingSender(t, c)
		defer s.Close()
		s.send("before")
		s.Flush()
		replaceBroker(t, c, c.Node(2), "", func() {
			s.send("during")
			time.Sleep(90 * time.Second)
		})
		s.Flush()
		if s.ok != 2 {
			t.Errorf("%d records were delivered, and the others failed with %v; want both delivered", s.ok, s.failed)
		}
	})
}

// The broker comes back with TLS for a while. That ends a consumer only if it has to look up an offset or to
// reach its coordinator meanwhile.
func TestReader_OutlastsFailingRefreshesOfTheMetadata(t *testing.T) {
	const tlsAlert = "\x15\x03\x03\x00\x02\x02\x50"
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host("app")}
		r, err := kclient.NewReader(env, kclient.Props{
			"bootstrap.servers": c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092",
			"auto.offset.reset": "earliest",
		}, kclient.Subscription{Topic: "t", NoGroup: true})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close(time.Minute)
		f := groupFixture{Cluster: c, t: t}
		c.Produce("t", 0, "before")
		f.wantRead(r, "before")
		replaceBroker(t, c, c.Node(2), tlsAlert, func() { f.wantRead(r) })
		c.Produce("t", 0, "after")
		f.wantRead(r, "after")
	})
}
