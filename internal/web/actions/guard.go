package actions

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/obs"
)

// Guard stands before all actions of one console. It is safe for concurrent use.
type Guard struct {
	AnonymousAdmin bool // the value of kalda.console.anonymous.admin.enable; set before the first use

	audience        access.Audience
	origins         []string
	log, limitedLog *slog.Logger

	mu       sync.Mutex
	receipts []*receipt // the oldest first
}

// NewGuard takes the values of kalda.console.actions and kalda.console.origins.
func NewGuard(audience access.Audience, origins []string, log *slog.Logger) (*Guard, error) {
	g := &Guard{audience: audience, log: log, limitedLog: obs.RateLimited(log)}
	for _, text := range origins {
		origin := parseOrigin(text)
		if origin == nil {
			return nil, fmt.Errorf("kalda.console.origins: %q is not an address like http://kafka1:9404", text)
		}
		g.origins = append(g.origins, origin.String())
	}
	return g, nil
}

// parseOrigin returns the scheme, host and port of a URL as a browser writes them, or nil.
func parseOrigin(text string) *url.URL {
	u, err := url.Parse(strings.ToLower(text))
	if err != nil || u.Host == "" {
		return nil
	}
	defaultPort, known := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	if !known {
		return nil
	}
	return &url.URL{Scheme: u.Scheme, Host: strings.TrimSuffix(u.Host, defaultPort)}
}

func forbidden(format string, args ...any) error {
	return &access.Refusal{Status: http.StatusForbidden, Reason: fmt.Sprintf(format, args...)}
}

// CheckOffered says why a request's client gets no forms, if it gets none.
func (g *Guard) CheckOffered(r *http.Request) error {
	switch {
	case g.audience.Includes(r):
		return nil
	case g.audience == access.Loopback:
		return forbidden("Actions are allowed only at localhost on the node's own machine. kalda.console.actions=all allows them to other clients too.")
	}
	return forbidden("Actions are off. Set kalda.console.actions to loopback or all to allow them.")
}

// Admit refuses the submitted form of an action unless its client may act, and it passes CheckOrigin.
func (g *Guard) Admit(r *http.Request) error {
	if err := g.CheckOffered(r); err != nil {
		return err
	}
	return g.CheckOrigin(r)
}

// CheckOrigin refuses a submitted form unless it comes from one of the console's own pages. A browser adds
// the user's login to the forms of other sites too.
//
// Sec-Fetch-Site holds behind a proxy that changes Host, but browsers send it only over HTTPS and to
// localhost. Elsewhere, Origin must match Host or be configured.
func (g *Guard) CheckOrigin(r *http.Request) error {
	site, origin := r.Header.Get("Sec-Fetch-Site"), parseOrigin(r.Header.Get("Origin"))
	switch {
	case site != "" && site != "same-origin":
		return forbidden("This request came from a page of another site.")
	case origin == nil:
		return forbidden("This request has no valid Origin header, so it might come from another site.")
	case slices.Contains(g.origins, origin.String()):
		return nil
	}
	isDowngrade := r.TLS != nil && origin.Scheme != "https"
	sameOrigin := site == "same-origin" || strings.EqualFold(origin.Host, r.Host) && !isDowngrade
	if !sameOrigin || canBeRebound(origin) {
		return forbidden("This request came from %s, which might be another site. If it is this console's address, add it to kalda.console.origins.", origin)
	}
	return nil
}

// canBeRebound reports whether another site could have pointed an origin's name at this console (DNS
// rebinding). The browser would then take both for the same origin. With HTTPS the certificate would not fit.
func canBeRebound(origin *url.URL) bool {
	_, err := netip.ParseAddr(origin.Hostname())
	return origin.Scheme != "https" && err != nil && origin.Hostname() != "localhost"
}
