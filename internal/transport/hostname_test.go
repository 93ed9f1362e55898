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
	const ip = "10.0.0.1"
	named := func(name string) zone { return zone{"A k1": "fd00::1 " + ip, "PTR " + ip: name, "A " + name: ip} }
	for name, c := range map[string]struct {
		zone  zone
		want  string
		fails bool
	}{
		"with a domain":    {zone: named("k1.kafka.test."), want: "k1.kafka.test"},
		"another name":     {zone: named("broker-a.kafka.test."), want: "broker-a.kafka.test"},
		"without a domain": {zone: named("alias"), want: "k1"},
		"localhost":        {zone: named("localhost.localdomain."), want: "k1"},
		"no reverse name":  {zone: zone{"A k1": ip, "CNAME k1": "k1.kafka.test."}, want: "k1.kafka.test"},
		"unconfirmed":      {zone: zone{"A k1": ip, "PTR " + ip: "old.test.", "CNAME k1": "k1."}, want: "k1"},
		"reverse fails":    {zone: zone{"A k1": ip, "PTR " + ip: "timeout", "CNAME k1": "k1."}, want: "k1", fails: true},
		"unknown":          {zone: zone{}, want: "k1", fails: true},
	} {
		if got, err := FullName(t.Context(), c.zone, "k1"); got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
