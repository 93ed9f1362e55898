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
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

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
