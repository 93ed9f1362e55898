package transport

import (
	"context"
	"net"
	"strings"
	"testing"
)

// zone answers queries such as "A k1". The answer "timeout" fails, and a missing one is denied.
type zone map[string]string

func (z zone) answer(query string) ([]string, error) {
	if a := z[query]; a == "" || a == "timeout" {
		return nil, &net.DNSError{Name: query, IsNotFound: a == "", IsTimeout: a != ""}
	}
	return strings.Fields(z[query]), nil
}

func (z zone) LookupHost(_ context.Context, h string) ([]string, error) { return z.answer("A " + h) }

func (z zone) LookupAddr(_ context.Context, a string) ([]string, error) { return z.answer("PTR " + a) }

func (z zone) LookupCNAME(_ context.Context, h string) (string, error) {
	names, err := z.answer("CNAME " + h)
	return strings.Join(names, ""), err
}

func TestFullName(t *testing.T) {
	const ip, canonical, old = "10.0.0.1", "k1.kafka.test", "old.test"
	reverse := func(name, address string) zone {
		return zone{"A k1": "fd00::1 " + ip, "CNAME k1": canonical + ".", "PTR " + ip: name, "A " + name: address}
	}
	reverseFails := func(oldAddress string) zone {
		z := reverse("timeout", "")
		z["A "+old] = oldAddress
		return z
	}
	for name, c := range map[string]struct {
		zone           zone
		previous, want string
		fails          bool
	}{
		"another name":            {zone: reverse("broker-a.test.", ip), previous: old, want: "broker-a.test"},
		"without a domain":        {zone: reverse("alias", ip), want: "k1"},
		"localhost":               {zone: reverse("localhost.localdomain.", ip), want: "k1"},
		"no reverse name":         {zone: reverse("", ""), previous: old, want: canonical},
		"unconfirmed":             {zone: reverse("other.test.", "10.0.0.2"), want: canonical},
		"confirmation fails":      {zone: reverse("other.test.", "timeout"), want: canonical, fails: true},
		"reverse fails":           {zone: reverseFails(""), want: canonical, fails: true},
		"previous leads here":     {zone: reverseFails(ip), previous: old, want: old, fails: true},
		"previous is not checked": {zone: reverseFails("timeout"), previous: old, want: old, fails: true},
		"previous has moved":      {zone: reverseFails("10.0.0.2"), previous: old, want: canonical, fails: true},
		"unknown":                 {zone: zone{}, want: "k1", fails: true},
		"unknown, with previous":  {zone: zone{}, previous: old, want: old, fails: true},
	} {
		got, err := FullName(t.Context(), c.zone, "k1", c.previous)
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
