//go:build long

package web_test

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// with returns a visitor that also sends a header.
func (v visitor) with(name, value string) visitor {
	header := http.Header{}
	maps.Copy(header, v.header)
	header.Set(name, value)
	v.header = header
	return v
}

func (v visitor) asBrowser() visitor { return v.with("Sec-Fetch-Dest", "document") }

// postFrom submits a form as a page of an origin would.
func (v visitor) postFrom(origin, path string, form url.Values) (*http.Response, string) {
	v = v.with("Origin", origin).with("Content-Type", "application/x-www-form-urlencoded")
	return v.send(http.MethodPost, path, form.Encode())
}

// expectHeader checks a response's status, and one of its headers.
func (v visitor) expectHeader(path string, status int, name, want string) {
	v.t.Helper()
	resp, body := v.fetch(path)
	if resp == nil || resp.StatusCode != status || resp.Header.Get(name) != want {
		v.t.Errorf("%s answers %+v, %.100s; want %d with %s %q", path, resp, body, status, name, want)
	}
}

const basicChallenge = `Basic realm="Kalda", charset="UTF-8"`

func TestLoginPageIsOffByDefault(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1})
	browser := visit(t, c.Node(2)).asBrowser()
	browser.expectHeader("/topics", http.StatusUnauthorized, "WWW-Authenticate", basicChallenge)
	browser.expect("/login", `^404`)
}

func TestLoginPage(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, "kalda.console.sessions.enable=true")
	c.CreateTopic("t", 1, 1)
	c.CreateTopic("hidden-topic", 1, 1)
	c.Produce("t", 0, "payload")
	revoke := letAliceRead(t, c)
	script := visit(t, c.Node(2))
	browser, origin := script.asBrowser(), strings.TrimSuffix(script.url, "/")

	script.as("alice", "a").expect("/topics/t/records", `^200 .*payload`, "Log out")
	browser.as("alice", "a").expect("/topics/t/records", `^200 .*payload`, "Log out")
	script.expectHeader("/topics/t/download", http.StatusUnauthorized, "WWW-Authenticate", basicChallenge)
	browser.as("alice", "b").expectHeader("/topics", http.StatusUnauthorized, "WWW-Authenticate", basicChallenge)
	browser.expectHeader("/topics/t?a=b", http.StatusSeeOther, "Location", "./../login?next=topics%2Ft%3Fa%3Db")
	script.with("Sec-Fetch-Dest", "empty").expectHeader("/topics/t/tail", http.StatusForbidden, "WWW-Authenticate", "")
	browser.expect("/login", `^200 .* User name Password`, clustertest.ClusterID, "Topics")
	browser.expectHeader("/login?basic=1", http.StatusUnauthorized, "WWW-Authenticate", basicChallenge)
	browser.as("alice", "a").expectHeader("/login?basic=1&next=topics", http.StatusSeeOther, "Location", "./topics")

	login := url.Values{"user": {"alice"}, "password": {"a"}}
	for _, tc := range []struct {
		origin string
		form   url.Values
		want   string
	}{
		{"http://other.test", login, `^403 .* another site`},
		{"", login, `^403 .* no valid Origin`},
		{origin, url.Values{"user": {"alice"}, "password": {"b"}}, `^403 .* password is wrong`},
		{origin, url.Values{"user": {strings.Repeat("a", 20<<10)}}, `^400 .* longer than 16 KiB`},
	} {
		resp, body := browser.postFrom(tc.origin, "/login", tc.form)
		if text := textOf(resp, body); !regexp.MustCompile(tc.want).MatchString(text) || len(resp.Cookies()) > 0 {
			t.Errorf("a login from %q got %s; want %s, and no cookie", tc.origin, text, tc.want)
		}
	}
	resp, body := browser.postFrom(origin, "/login?next=//other.test", login)
	if resp == nil || len(resp.Cookies()) != 1 || resp.Header.Get("Location") != "./" {
		t.Fatalf("the login got %+v, %s; want a cookie, and a redirect to the root", resp, body)
	}
	alice := browser.with("Cookie", resp.Cookies()[0].Name+"="+resp.Cookies()[0].Value)
	for _, view := range recordViews {
		alice.expect("/topics/t/"+view, `^200 .*payload`)
		alice.expect("/topics/hidden-topic/"+view, `^403 .* READ`)
	}
	alice.expect("/metrics", `^200`, `topic="t"`)
	alice.postFrom("http://other.test", "/logout", nil)
	alice.expect("/logout", `^40[45]`)
	alice.expect("/topics", `^200 .* Log out .* t in sync`, "hidden-")
	revoke()
	alice.expect("/topics/t/records", `^403 .* READ`)
	alice.postFrom(origin, "/logout", nil)
	alice.expectHeader("/topics", http.StatusSeeOther, "Location", "./login?next=topics")
}
