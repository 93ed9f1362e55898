package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

func TestHungBootstrapServers(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1, 2, 3})
		c.Net.Hang("hung", 9092, 9093)
		c.Net.SetName("all", "hung", "node1")
		p := newHealthyNode(t)
		p.host.Network, p.host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
		p.host.Now = func() time.Time { return time.Now().AddDate(27, 0, 0) } // Virtual time begins in 2000.
		examine := func(bootstrap string) *Report {
			return Run(t.Context(), &Options{Bootstrap: bootstrap, Host: &p.host})
		}
		for _, bootstrap := range []string{"hung:9092,node1:9092,node2:9092", "node1:9092, hung:9092", "all:9092"} {
			for range 5 { // franz-go would choose a seed at random.
				r := examine(bootstrap)
				if r.has(Error, "", "", "") || !strings.Contains(strings.Join(r.Checked, "\n"), "3 brokers") ||
					r.has(Warning, "cluster", "does not answer", "") != strings.Contains(bootstrap, "hung") {
					t.Fatalf("%s: %+v", bootstrap, r)
				}
			}
		}
		if r := examine("hung:9092"); !r.has(Error, "cluster", "metadata request", "") {
			t.Errorf("only a hung server: %+v", r)
		}
		x := newExamination(&Options{Host: &p.host})
		if _, err := x.sendRequest(t.Context(), x.controllerNetwork(), "all:9093", controllersRequest()); err != nil {
			t.Errorf("a name for all controllers: %v", err)
		}
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}

func TestBootstrapServerThatRejectsBesideOneThatAccepts(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		closer, err := c.Net.Host("other").Listen(":9092")
		if err != nil {
			t.Fatal(err)
		}
		defer closer.Close()
		go func() { // It answers as a listener that requires TLS does.
			for conn, err := closer.Accept(); err == nil; conn, err = closer.Accept() {
				_, _ = conn.Write([]byte(tlsinfo.MismatchAlert))
				time.AfterFunc(time.Second, func() { conn.Close() })
			}
		}()
		p := newHealthyNode(t)
		p.host.Network, p.host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
		for _, bootstrap := range []string{"other:9092,node1:9092", "node1:9092,other:9092"} {
			r := Run(t.Context(), &Options{Bootstrap: bootstrap, Host: &p.host})
			if !r.has(Error, "security", "TLS", "") || !strings.Contains(strings.Join(r.Checked, "\n"), "1 broker") {
				t.Errorf("%s: %+v", bootstrap, r)
			}
		}
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}

func TestAskVoteTriesTheNextAddress(t *testing.T) {
	p := newHealthyNode(t)
	p.host.AskVote = func(ctx context.Context, _ string, _ *security.Quorum) (jute.Notification, error) {
		first := transport.Rotate(ctx, []string{"hangs", "serves"})[0]
		if transport.RecordAccepted(ctx, first); first == "hangs" {
			return jute.Notification{}, os.ErrDeadlineExceeded
		}
		return jute.Notification{}, nil
	}
	if _, err := newExamination(&Options{Host: &p.host}).askVoteAtAnyAddr(t.Context(), "name:3888", nil); err != nil {
		t.Error(err)
	}
}

func TestSendRequestTriesTheNextAddressAfterADisconnectInAHandshake(t *testing.T) {
	for cause, want := range map[error]int{io.EOF: 2, errors.New("unknown certificate authority"): 1} {
		attempts := 0
		x := newExamination(&Options{Host: &Host{
			SendRequest: func(ctx context.Context, _ transport.Network, _ string, _ kmsg.Request) (kmsg.Response, error) {
				attempts++
				transport.Rotate(ctx, []string{"a:1", "b:1"})
				return nil, fmt.Errorf("%w: %w", peer.ErrTLS, cause)
			},
		}})
		if _, err := x.sendRequest(t.Context(), nil, "name:1", nil); err == nil || attempts != want {
			t.Errorf("%v: %d attempts, want %d", cause, attempts, want)
		}
	}
}

func TestAdviceForARefusedServerCertificate(t *testing.T) {
	ca := certtest.NewCA(t)
	expire := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	for _, test := range []struct {
		key  certs.Store
		want string
	}{
		{ca.IssueWith(expire), "Renew"},
		{ca.Intermediate(expire).Issue("server", "127.0.0.1"), "Renew"},
		{ca.Issue("server", "elsewhere"), "a name that"},
		{certtest.NewCA(t).Issue("server", "127.0.0.1"), "--command-config"},
	} {
		p := newHealthyNode(t)
		stores, err := certs.New(certs.Options{KeyStore: test.key})
		p.must(err)
		server, err := tls.Listen("tcp", "127.0.0.1:0", stores.ServerConfig())
		p.must(err)
		go func() {
			for conn, err := server.Accept(); err == nil; conn, err = server.Accept() {
				_, _ = conn.Read(make([]byte, 1))
				conn.Close()
			}
		}()
		p.host.Network, p.host.SendRequest = transport.OS(), sendKafkaRequest
		r := Run(t.Context(), &Options{Bootstrap: server.Addr().String(), Host: &p.host, Client: map[string]string{
			"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.TrustStore().Path,
		}})
		server.Close()
		if !strings.Contains(fmt.Sprint(r.Findings), test.want) {
			t.Errorf("want %q in %+v", test.want, r.Findings)
		}
	}
}
