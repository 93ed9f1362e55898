package registryclient

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// inheritingTransport reaches the registry that a client file names, with that file's settings for the
// brokers. It is given no other server's requests, and the client follows no redirect.
type inheritingTransport struct {
	// trusted has the brokers' TLS settings, unless the file has others for the registry.
	trusted http.RoundTripper
	// public, if set, serves a registry whose certificate the brokers' trust store refuses. Such a registry
	// belongs to somebody else, so it gets neither the password nor the client's certificate.
	public         http.RoundTripper
	user, password string // empty if the brokers need none, or if the file has a login for the registry
	// awaitsRefusal keeps the password back until the registry has refused a request without it.
	awaitsRefusal atomic.Bool
}

// newInheritingTransport takes the transport that the file's keys for the registry describe.
//
// A command line that isChosen, that is, names the registry itself, may be older than the inheritance. Its
// registry gets the password only if it asks for a login.
func newInheritingTransport(env *cli.Env, props kclient.Props, own http.RoundTripper, isChosen bool,
) (_ http.RoundTripper, err error) {
	t := &inheritingTransport{trusted: own}
	t.awaitsRefusal.Store(isChosen)
	protocol := strings.ToUpper(props["security.protocol"])
	hasOwnLogin, brokersTLS := false, kclient.Props{}
	for name, value := range props {
		hasOwnLogin = hasOwnLogin || kclient.IsRegistryLoginKey(name)
		// The registry's host name is verified even if the brokers' names are not.
		if strings.HasPrefix(name, "ssl.") && name != "ssl.endpoint.identification.algorithm" {
			brokersTLS[name] = value
		}
	}
	if strings.Contains(protocol, "SASL") && !hasOwnLogin {
		t.user, t.password = brokersLogin(props)
	}
	if strings.Contains(protocol, "SSL") && len(ownTLS(props)) == 0 {
		t.public = own
		t.trusted, err = newTransport(env, brokersTLS)
	}
	return t, err
}

// RoundTrip implements http.RoundTripper.
func (t *inheritingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	hasLogin := t.user != "" && req.Header.Get("Authorization") == "" // A URL may hold its own.
	isPrivate := req.URL.Scheme == "https" || isLoopback(req.URL.Hostname())
	first := req.Clone(req.Context())
	isKeptBack := hasLogin && isPrivate && t.awaitsRefusal.Load()
	if hasLogin && isPrivate && !isKeptBack {
		first.SetBasicAuth(t.user, t.password)
	}
	resp, err := t.trusted.RoundTrip(first)
	if err == nil && isKeptBack && asksForLogin(resp) {
		_ = resp.Body.Close()
		t.awaitsRefusal.Store(false)
		return sendAgain(req, t)
	}
	whyWithheld := ""
	if !isPrivate {
		whyWithheld = "over plain HTTP"
	}
	if _, isRefused := errors.AsType[*tls.CertificateVerificationError](err); isRefused && t.public != nil {
		whyWithheld = "to a server that the brokers' trust store refuses"
		if resp, err = sendAgain(req, t.public); err != nil {
			return nil, err
		}
	}
	if err == nil && hasLogin && whyWithheld != "" && resp.StatusCode == http.StatusUnauthorized {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("it needs a login, and the brokers' password is not sent %s, unless the client file has basic.auth.credentials.source=SASL_INHERIT", whyWithheld)
	}
	return resp, err
}

func asksForLogin(resp *http.Response) bool {
	return resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
}

func sendAgain(req *http.Request, through http.RoundTripper) (_ *http.Response, err error) {
	again := req.Clone(req.Context())
	if req.GetBody != nil {
		if again.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	return through.RoundTrip(again)
}

// CloseIdleConnections lets client.Client close the connections of both transports.
func (t *inheritingTransport) CloseIdleConnections() {
	for _, inner := range []http.RoundTripper{t.trusted, t.public} {
		if transport, ok := inner.(*http.Transport); ok {
			transport.CloseIdleConnections()
		}
	}
}

func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.IsLoopback()
}
