package wire

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/sasl"
	"github.com/kalda/kalda/internal/transport/memnet"
)

const sessionLifetime = time.Minute

func startSecured(t testing.TB, cfg Config, s *Security) *fixture {
	s.MaxFrameBeforeAuth, s.AuthTimeout, s.Metrics = 1000, timeoutOn(cfg.Network, 15*time.Second), new(AuthMetrics)
	cfg.Listeners = []Listener{{Name: "L", Host: "127.0.0.1", Security: func() *Security { return s }}}
	f := startServer(t, cfg)
	f.auth = s.Metrics
	return f
}

func startWithTLS(t testing.TB, cfg Config) *fixture {
	ca := certtest.NewCA(t)
	p, err := certs.New(certs.Options{KeyStore: ca.Issue("server", "localhost"), TrustStore: ca.TrustStore()})
	if err != nil {
		t.Fatal(err)
	}
	f := startSecured(t, cfg, &Security{TLS: p.ServerConfig()})
	f.wrapClient = func(c net.Conn) net.Conn { return tls.Client(c, p.ClientConfig("localhost")) }
	return f
}

func withSASL(t *testing.T, test func(*testing.T, *fixture)) {
	users := sasl.Passwords{"alice": "a", "bob": "b"}
	synctest.Test(t, func(t *testing.T) {
		test(t, startSecured(t, Config{Network: memnet.New().Host("h")}, &Security{
			FailureDelay: time.Second, Mechanisms: []sasl.Mechanism{
				{Name: "PLAIN", Start: users.Start, MaxSession: sessionLifetime}, {Name: "OTHER", Start: users.Start},
			},
		}))
	})
}

func requestFrame(req kmsg.Request) []byte {
	return frame(req.Key(), req.GetVersion(), 1, req.AppendTo(nil))
}

func (c *client) handshake(version int16, mechanism string) kerr.Code {
	_ = c.SetDeadline(time.Now().Add(time.Hour))
	c.send(requestFrame(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}))
	return kerr.Code(binary.BigEndian.Uint16(c.readReply(1)))
}

func (c *client) login(mechanism, message string) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	if code := c.handshake(1, mechanism); code != kerr.None {
		c.t.Fatalf("SaslHandshake(%s) = %v; want no error", mechanism, code)
	}
	c.send(requestFrame(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(message)}))
	resp := &kmsg.SASLAuthenticateResponse{Version: 1}
	if err := resp.ReadFrom(c.readReply(1)); err != nil {
		c.t.Fatal(err)
	}
	return resp
}

func (c *client) echo(size int) {
	c.t.Helper()
	c.send(frame(keyEcho, 0, 2, make([]byte, size)))
	if got := len(c.readReply(2)); got != size {
		c.t.Errorf("the echo has %d bytes; want %d", got, size)
	}
}

func TestNothingIsServedBeforeAuthentication(t *testing.T) {
	withSASL(t, func(t *testing.T, f *fixture) {
		handshake := requestFrame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		wrong := requestFrame(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00b")})
		for logged, before := range map[string][]byte{
			"requires SASL":                  nil,
			"unexpected Heartbeat":           handshake,
			"unexpected SaslHandshake":       slices.Concat(handshake, handshake),
			"unexpected SASLAuthenticate":    wrong,
			"unexpected ApiVersions":         bytes.Repeat(frame(keyApiVersions, 0, 1, nil), maxVersionRequests+1),
			"wrong password for alice":       slices.Concat(handshake, wrong),
			"sasl.server.max.receive.size":   frame(keyApiVersions, 0, 1, make([]byte, 1000)),
			"not in sasl.enabled.mechanisms": requestFrame(&kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"}),
		} {
			c := f.dial()
			c.send(slices.Concat(before, frame(keyHandOver, 0, 2, nil)))
			_, _ = io.ReadAll(c)
			if f.wantClosed(c, logged); len(f.unanswered) > 0 {
				t.Fatalf("%s: the request was served", logged)
			}
		}
		if f.wantClosed(f.dial(), ""); f.auth.TimedOut.Load() != 1 || f.auth.Failed.Load() != 7 {
			t.Errorf("TimedOut = %d, Failed = %d; want 1 and 7", f.auth.TimedOut.Load(), f.auth.Failed.Load())
		}
	})
}

func TestHandshakeV0CarriesBareTokens(t *testing.T) {
	withSASL(t, func(t *testing.T, f *fixture) {
		c := f.dial()
		c.handshake(0, "PLAIN")
		c.send([]byte("\x00\x00\x00\x08\x00alice\x00a"))
		if size, _ := io.ReadAll(io.LimitReader(c, 4)); string(size) != "\x00\x00\x00\x00" {
			t.Fatalf("got %q, want an empty token", size)
		}
		c.echo(5000)
	})
}

func TestKerberosClientsOfKafka09NeedNoHandshake(t *testing.T) {
	acceptAll := func() sasl.Exchange {
		return func([]byte) ([]byte, *sasl.Identity, error) { return []byte{}, &sasl.Identity{User: "a"}, nil }
	}
	for admitted, want := range map[bool]int{true: 4, false: 0} {
		synctest.Test(t, func(t *testing.T) {
			f := startSecured(t, Config{Network: memnet.New().Host("h")},
				&Security{Mechanisms: []sasl.Mechanism{{Name: "GSSAPI", Start: acceptAll}}})
			old := newOldClients(admitted)
			f.served.WithOldVersions(old)
			c := f.dial()
			c.send([]byte("\x00\x00\x00\x0b\x60 a ticket."))
			if reply, _ := io.ReadAll(io.LimitReader(c, 4)); len(reply) != want {
				t.Fatalf("admitted=%t: a bare GSSAPI token got %q; want %d bytes", admitted, reply, want)
			}
			if admitted {
				c.echo(100)
				if got := <-old.observed; got != "a: GSSAPI without SaslHandshake" {
					t.Errorf("Observe was told %q; want GSSAPI without SaslHandshake by user a", got)
				}
			}
		})
	}
}

func TestSessionsExpireUnlessRenewed(t *testing.T) {
	withSASL(t, func(t *testing.T, f *fixture) {
		c := f.dial()
		for range 3 {
			if resp := c.login("PLAIN", "\x00alice\x00a"); resp.SessionLifetimeMillis != 60_000 {
				t.Fatalf("login() = %+v; want a session lifetime of 60000 ms", resp)
			}
			time.Sleep(sessionLifetime - time.Second)
			c.echo(5000)
		}
		if c.login("PLAIN", "\x00alice\x00a"); c.handshake(1, "PLAIN") != kerr.IllegalSaslState {
			t.Error("a second re-authentication began within a second")
		}
		time.Sleep(sessionLifetime + time.Second)
		c.send(frame(keyEcho, 0, 2, nil))
		f.wantClosed(c, "User:alice expired")
		if m := f.auth; m.Succeeded.Load() != 1 || m.Reauthenticated.Load() != 3 || m.Expired.Load() != 1 {
			t.Errorf("Succeeded = %d, Reauthenticated = %d, Expired = %d; want 1, 3 and 1",
				m.Succeeded.Load(), m.Reauthenticated.Load(), m.Expired.Load())
		}
	})
}

// Apache Kafka reads nothing while a request waits, and so closes the connection in the first case.
func TestASessionMayExpireWhileARequestWaits(t *testing.T) {
	for name, next := range map[string][]byte{
		"a request that arrived in time": frame(keyEcho, 0, 1, make([]byte, 2)),
		"a re-authentication":            requestFrame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}),
	} {
		withSASL(t, func(t *testing.T, f *fixture) {
			c := f.dial()
			c.login("PLAIN", "\x00alice\x00a")
			c.send(frame(keyHandOver, 0, 7, nil))
			waiting := <-f.unanswered
			time.Sleep(sessionLifetime - time.Second)
			c.send(next)
			time.Sleep(2 * time.Second)
			waiting.ReplyRaw(func(b []byte) []byte { return b })
			c.readReply(7)
			if code := kerr.Code(binary.BigEndian.Uint16(c.readReply(1))); code != kerr.None {
				t.Errorf("%s got %v; want it served", name, code)
			}
		})
	}
}

func TestFailedReauthenticationClosesAfterTheDelay(t *testing.T) {
	withSASL(t, func(t *testing.T, f *fixture) {
		for want, second := range map[string][2]string{
			"Cannot change principals":            {"PLAIN", "\x00bob\x00b"},
			"not supported for re-authentication": {"OTHER", "\x00alice\x00a"},
			"Invalid username or password":        {"PLAIN", "\x00alice\x00b"},
		} {
			c, began := f.dial(), time.Now()
			c.login("PLAIN", "\x00alice\x00a")
			resp := c.login(second[0], second[1])
			if kerr.Code(resp.ErrorCode) != kerr.SaslAuthenticationFailed ||
				!strings.Contains(*resp.ErrorMessage, want) || time.Since(began) != time.Second {
				t.Errorf("login() = %+v after %v; want the failure %q after 1s", resp, time.Since(began), want)
			}
			f.wantClosed(c, want)
		}
	})
}

func FuzzBeforeAuthentication(f *testing.F) {
	for version := range int16(2) {
		f.Add(slices.Concat(frame(keyApiVersions, 3, 1, nil),
			requestFrame(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: "PLAIN"}),
			requestFrame(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00eve\x00e")})))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		withSASL(t, func(t *testing.T, f *fixture) {
			c := f.dial()
			_, _ = c.Write(slices.Concat(input, frame(keyHandOver, 0, 2, nil)))
			_, _ = io.ReadAll(c)
			if synctest.Wait(); f.auth.Succeeded.Load() == 0 && len(f.unanswered)+f.Connections() > 0 {
				t.Error("an unauthenticated connection was served or kept")
			}
		})
	})
}
