package access

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
)

func TestContents(t *testing.T) {
	for _, c := range []struct {
		client, host, header string
		local                bool
	}{
		{"127.0.0.1:1", "localhost:9404", "", true},
		{"127.0.0.1:1", "LOCALHOST", "", true},
		{"[::1]:1", "[::1]:9404", "", true},
		{"[::ffff:127.0.0.1]:1", "127.0.0.2", "", true},
		{"192.0.2.1:1", "localhost", "", false},
		{"127.0.0.1:1", "localhost.example.org", "", false},
		{"127.0.0.1:1", "127.0.0.1.example.org:9404", "", false},
		{"127.0.0.1:1", "0.0.0.0:9404", "", false},
		{"127.0.0.1:1", "", "", false},
		{"127.0.0.1:1", "localhost", "X-Forwarded-For", false},
		{"127.0.0.1:1", "localhost", "Forwarded", false},
	} {
		r := &http.Request{RemoteAddr: c.client, Host: c.host, Header: http.Header{c.header: {"x"}}}
		if Loopback.Includes(r) != c.local || !Everybody.Includes(r) || Nobody.Includes(r) {
			t.Errorf("%+v: Loopback, Everybody and Nobody include it: %t, %t, %t; want %t, true, false",
				c, Loopback.Includes(r), Everybody.Includes(r), Nobody.Includes(r), c.local)
		}
	}
}

func TestIdentify(t *testing.T) {
	verify := func(name, password string, _ netip.Addr) *User {
		if password != "right" {
			return nil
		}
		return &User{Name: name}
	}
	anyone := func(netip.Addr) *User { return new(User) }
	const local, remote = "127.0.0.1:1", "192.0.2.1:1"
	for name, c := range map[string]struct {
		gate                     *Gate
		scheme, client, password string
		refusal                  int
	}{
		"no way to log in":          {&Gate{}, "https", local, "right", 403},
		"no password":               {&Gate{Password: verify}, "http", local, "", 401},
		"local":                     {&Gate{Password: verify}, "http", local, "right", 0},
		"remote with TLS":           {&Gate{Password: verify}, "https", remote, "right", 0},
		"remote is not asked":       {&Gate{Password: verify}, "http", remote, "", 403},
		"remote without TLS":        {&Gate{Password: verify}, "http", remote, "right", 403},
		"behind a proxy":            {&Gate{Password: verify, PlaintextLogin: true}, "http", remote, "right", 0},
		"wrong is not anonymous":    {&Gate{Password: verify, Anonymous: anyone}, "http", local, "wrong", 401},
		"the password of the proxy": {&Gate{Anonymous: anyone}, "http", remote, "other", 0},
	} {
		r := httptest.NewRequest(http.MethodGet, c.scheme+"://localhost/", nil)
		if r.RemoteAddr = c.client; c.password != "" {
			r.SetBasicAuth("u", c.password)
		}
		user, refusal := c.gate.Identify(r)
		if (user != nil) != (c.refusal == 0) || user == nil && refusal.Status != c.refusal {
			t.Errorf("%s: Identify() = %+v, %v; want a refusal with status %d, or a user if that is 0",
				name, user, refusal, c.refusal)
		}
	}
}
