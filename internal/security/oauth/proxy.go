package oauth

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Proxy returns the choice of a proxy for a provider's URL, by Java's system properties. If they name none
// for its scheme, the environment (HTTPS_PROXY, HTTP_PROXY and NO_PROXY) decides.
func Proxy(target *url.URL, properties map[string]string) (func(*http.Request) (*url.URL, error), error) {
	for _, prefix := range []string{target.Scheme + ".proxy", "proxy", "socksProxy"} {
		host := properties[prefix+"Host"]
		if host == "" {
			continue
		}
		if isExempt(target.Hostname(), properties) {
			return http.ProxyURL(nil), nil
		}
		scheme, port := "http", cmp.Or(properties[prefix+"Port"], properties[target.Scheme+".proxyPort"],
			properties["proxyPort"], map[string]string{"http": "80", "https": "443"}[target.Scheme])
		if prefix == "socksProxy" {
			scheme, port = "socks5", cmp.Or(properties["socksProxyPort"], "1080")
		}
		_, err := strconv.ParseUint(port, 10, 16)
		switch {
		case err != nil || strings.ContainsAny(host, "/@"):
			return nil, fmt.Errorf("-D%[1]sHost and -D%[1]sPort must be a host name and a number", prefix)
		case scheme == "socks5" && properties["socksProxyVersion"] == "4":
			return nil, fmt.Errorf("-D%sVersion=4 is not supported; use SOCKS 5", prefix)
		}
		return http.ProxyURL(&url.URL{Scheme: scheme, Host: net.JoinHostPort(strings.Trim(host, "[]"), port)}), nil
	}
	return http.ProxyFromEnvironment, nil
}

// isExempt reports whether a host is reached directly. Loopback is, unless http.nonProxyHosts is set to
// nothing.
func isExempt(host string, properties map[string]string) bool {
	patterns, set := properties["http.nonProxyHosts"]
	if set && patterns == "" {
		return false
	}
	host = strings.ToLower(host)
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	patterns = strings.ToLower(patterns) + "|localhost|127.*|[::1]|0.0.0.0|[::0]"
	return slices.ContainsFunc(strings.Split(patterns, "|"), func(pattern string) bool {
		return matchesHostPattern(host, pattern)
	})
}

// matchesHostPattern reports whether host matches a pattern that may have a wildcard at either end.
func matchesHostPattern(host, pattern string) bool {
	text, anyStart := strings.CutPrefix(pattern, "*")
	text, anyEnd := strings.CutSuffix(text, "*")
	switch {
	case anyStart && anyEnd:
		return strings.Contains(host, text)
	case anyStart:
		return strings.HasSuffix(host, text)
	case anyEnd:
		return strings.HasPrefix(host, text)
	}
	return host == text
}

// describeProxy returns a remark for an error that names the endpoint's proxy and what chose it, or "". Java
// ignores the environment, so an operator who comes from Apache Kafka does not expect a proxy from there.
func (e Endpoint) describeProxy() string {
	transport, ok := e.Client.Transport.(*http.Transport)
	if !ok || transport.Proxy == nil {
		return ""
	}
	proxy, _ := transport.Proxy(&http.Request{URL: e.URL}) // The request has failed with the same error.
	if proxy == nil {
		return ""
	}
	variable := e.URL.Scheme + "_proxy"
	for _, name := range []string{strings.ToUpper(variable), variable} {
		if strings.Contains(os.Getenv(name), proxy.Host) {
			return fmt.Sprintf(" (through the proxy %s from the environment variable %s; add %s to NO_PROXY to connect directly)",
				proxy.Host, name, e.URL.Hostname())
		}
	}
	return fmt.Sprintf(" (through the proxy %s from Java's system properties; add %s to -Dhttp.nonProxyHosts to connect directly)",
		proxy.Host, e.URL.Hostname())
}
