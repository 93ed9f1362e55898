package client

import (
	"cmp"
	"net"
	"net/url"
	"strings"
)

// Includes reports whether every URL in some is also in all. Both are lists in the form of Config.URL. Logins
// in a URL, a default port, a final slash and the case of a host do not count.
func Includes(all, some string) bool {
	known := map[string]bool{}
	for text := range strings.SplitSeq(all, ",") {
		known[comparableURL(text)] = true
	}
	for text := range strings.SplitSeq(some, ",") {
		if form := comparableURL(text); form == "" || !known[form] {
			return false
		}
	}
	return true
}

// comparableURL returns "" for an invalid URL.
func comparableURL(text string) string {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || !isBaseURL(u) {
		return ""
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	address := net.JoinHostPort(strings.ToLower(u.Hostname()), port)
	return u.Scheme + "://" + address + strings.TrimRight(u.EscapedPath(), "/")
}
