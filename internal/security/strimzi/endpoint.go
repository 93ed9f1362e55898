package strimzi

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/oauth"
)

// Host has the settings of the process that apply to every connection to a provider.
type Host struct {
	Properties map[string]string // Java's system properties, for proxies and the default trust store
	// CheckAllowed fails if an option's value is not among the allowed "urls" or "files".
	CheckAllowed func(option, value, list string) error
	Log          *slog.Logger
}

// endpoint takes no file URL. As a token endpoint, a file would accept every password.
func (o *Options) endpoint(name string) (e oauth.Endpoint, err error) {
	address, err := url.Parse(o.text(name))
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return e, fmt.Errorf("%s must be an http or https URL", name)
	}
	if err := o.host.CheckAllowed(name, o.text(name), "urls"); err != nil {
		return e, err
	}
	var secure *tls.Config
	if address.Scheme == "https" {
		secure, err = o.tlsConfig(address.Hostname())
		if err != nil {
			return e, fmt.Errorf("oauth.ssl.truststore.* for %s: %w", name, err)
		}
	}
	timeout := o.timeout("oauth.connect.timeout.seconds") + o.timeout("oauth.read.timeout.seconds")
	e, err = oauth.NewEndpoint(address, secure, timeout, o.host.Properties)
	e.Retries = o.number("oauth.http.retries")
	e.RetryPause = time.Duration(o.number("oauth.http.retry.pause.millis")) * time.Millisecond
	e.OmitAccept = !o.flag("oauth.include.accept.header")
	return e, err
}

func (o *Options) timeout(name string) time.Duration {
	if o.seconds(name) <= 0 {
		return time.Minute
	}
	return o.seconds(name)
}

// trustStore differs from Strimzi's in one case. If there are only inline certificates and the type is not
// PEM, Strimzi ignores them and trusts every public authority.
func (o *Options) trustStore() certs.Store {
	file := certs.Store{
		Type:     strings.ToUpper(o.text("oauth.ssl.truststore.type")),
		Path:     o.text("oauth.ssl.truststore.location"),
		Password: o.text("oauth.ssl.truststore.password"),
	}
	inline := o.text("oauth.ssl.truststore.certificates")
	if inline != "" && (file.Type == "PEM" || file.Path == "") {
		return certs.Store{Type: "PEM", Certificates: inline}
	}
	return file
}

func (o *Options) tlsConfig(host string) (*tls.Config, error) {
	if err := certs.CheckSystemProperties(o.host.Properties); err != nil {
		return nil, err
	}
	provider, err := certs.New(certs.Options{
		TrustStore:               o.trustStore().OrDefaultTrustStore(o.host.Properties),
		SkipHostnameVerification: o.text("oauth.ssl.endpoint.identification.algorithm") == "",
		Log:                      o.host.Log,
		JVM:                      certs.JVMSettingsOf(o.host.Properties),
	})
	if err != nil {
		return nil, err
	}
	return provider.ClientConfig(host), nil
}

// credential returns the file in the option NAME.location, or else the value of NAME, or else nil.
func (o *Options) credential(name string) (oauth.Source, error) {
	location := name + ".location"
	switch {
	case o.has(location):
		if err := o.host.CheckAllowed(location, o.text(location), "files"); err != nil {
			return nil, err
		}
		if _, err := oauth.ReadFile(o.text(location)); err != nil { // The "path" may be the secret itself.
			return nil, fmt.Errorf("%s must name a readable text file of at most 1 MiB", location)
		}
		return oauth.FileSource(o.text(location)), nil
	case o.has(name):
		return fixed(o.text(name)), nil
	}
	return nil, nil
}

func fixed(value string) oauth.Source {
	return func(context.Context) (string, error) { return value, nil }
}
