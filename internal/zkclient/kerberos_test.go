package zkclient

import (
	"bufio"
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/dnstest"
)

type pipeTo struct {
	net.Conn
	ip string
}

func (c pipeTo) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 2181} }

// kerberosSecurity logs in at a KDC that knows the servers real.test and real1.test to real3.test.
func kerberosSecurity(t *testing.T) Security {
	t.Helper()
	kdc := kdctest.Start(t)
	for _, host := range []string{"real", "real1", "real2", "real3"} {
		kdc.Keytab("zookeeper/" + host + ".test")
	}
	p := kdc.Properties()
	p[jaas.ConfigProperty] = filepath.Join(t.TempDir(), "jaas.conf")
	config, _ := os.ReadFile(kdc.Config)
	for path, data := range map[string][]byte{
		p[jaas.ConfigProperty]: []byte("Client { " + kdc.ModuleText("me") + " };"),
		kdc.Config:             bytes.Replace(config, []byte("dns_canonicalize_hostname = false"), nil, 1),
	} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	security, err := LoadSecurity(p, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return security
}

// firstTicket returns the first SASL request of a session, which names the server in the clear. reach gives
// the address that answers for a host.
func firstTicket(t *testing.T, servers []string, reach func(context.Context, string) ([]string, error)) (got []byte) {
	t.Helper()
	security, now := kerberosSecurity(t), time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))   // The KDC is on the real clock.
		defer time.Sleep(time.Minute) // The slow answers expire.
		tickets := make(chan []byte, 100)
		serve := func(c net.Conn) {
			defer c.Close()
			p := &peer{t, c, bufio.NewReader(c)}
			p.accept(jute.ConnectResponse{Timeout: 18000, SessionID: 7})
			_ = c.SetReadDeadline(time.Time{})
			if request, err := readFrame(p.in); err == nil {
				tickets <- request
			}
		}
		dial := func(ctx context.Context, host string) (net.Conn, error) {
			host, _, _ = net.SplitHostPort(host)
			ips, err := reach(ctx, host)
			if err != nil {
				return nil, err
			}
			ours, theirs := net.Pipe()
			go serve(theirs)
			return pipeTo{ours, ips[0]}, nil
		}
		s := Open(Config{Servers: servers, SessionTimeout: 18 * time.Second, Security: security, Network: dialFunc(dial)})
		defer s.Close()
		select {
		case got = <-tickets:
		case <-time.After(4 * time.Minute): // within the KDC's limit on clock skew
			t.Error("the client presents no ticket")
		}
	})
	return got
}

func TestKerberos_ThePrincipalIsThatOfTheServerReached(t *testing.T) {
	for name, c := range map[string]struct{ listed, reached, want string }{
		"IPv4": {"192.0.2.1", "192.0.2.2", "real1.test"},
		"IPv6": {"2001:db8::1", "2001:db8::2", "real1.test"},
		"one server with a reverse name only for IPv4": {"192.0.2.1", "2001:db8::2", "real.test"},
	} {
		t.Run(name, func(t *testing.T) {
			dnstest.InstallAddress(t, netip.MustParseAddr(c.listed).AsSlice())
			reach := func(ctx context.Context, host string) ([]string, error) {
				_, err := transport.LookupHost(ctx, host)
				return []string{c.reached}, err
			}
			if ticket := firstTicket(t, []string{"all.test:2181"}, reach); !bytes.Contains(ticket, []byte(c.want)) {
				t.Errorf("the ticket is not for %s: %q", c.want, ticket)
			}
		})
	}
}

func TestKerberos_SlowCanonicalNamesOfSeveralServers(t *testing.T) {
	dnstest.Install(t, [4]byte{192, 0, 2, 1})
	firstTicket(t, []string{"alias1.test:2181", "alias2.test:2181", "alias3.test:2181"}, transport.LookupHost)
}

// Each server gets less of the session timeout than the search for its canonical name, which finds none.
func TestKerberos_SlowSearchWithoutACanonicalName(t *testing.T) {
	dnstest.Install(t, [4]byte{192, 0, 2, 5})
	reach := func(context.Context, string) ([]string, error) { return []string{"192.0.2.2"}, nil }
	firstTicket(t, []string{"real.test:2181", "real.test:2182", "real.test:2183", "real.test:2184"}, reach)
}
