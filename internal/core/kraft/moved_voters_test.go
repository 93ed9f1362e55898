package kraft

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestRouteTo(t *testing.T) {
	at := func(host string) Endpoint { return Endpoint{Name: "C", Host: host} }
	voters := []Voter{
		{ID: 1, Endpoints: []Endpoint{at("a")}},
		{ID: 2, Endpoints: []Endpoint{at("b")}},
		{ID: 3, Endpoints: []Endpoint{at("c")}},
	}
	for _, tc := range []struct{ own, bootstrap, static, want string }{
		{"a", "a b c", "", "b b b b"},
		{"a", "a x y", "", "b x y b"},
		{"x", "x y", "z", "b y z b"},
		{"c", "a b c", "", "b a b a"},
	} {
		c := &Core{cfg: Config{Self: Key{ID: 1}, Listener: "C", Endpoints: []Endpoint{at(tc.own)}}, routes: map[ID]route{}}
		c.voterHistory.add([]Control{{Voters: voters, KRaftVersion: 1}})
		for host := range strings.FieldsSeq(tc.bootstrap) {
			c.cfg.BootstrapServers = append(c.cfg.BootstrapServers, at(host))
		}
		if tc.static != "" {
			c.cfg.StaticVoters = []Voter{{ID: 2, Endpoints: []Endpoint{at(tc.static)}}}
		}
		var tried []string
		p := &peer{id: 2}
		for range 4 {
			p.endpoint = c.nextAddressOfVoter(2, at("b"))
			tried = append(tried, p.endpoint.Host)
			c.recordWhetherVoterAnswered(p, &Status{Error: kerr.InvalidVoterKey})
		}
		if got := strings.Join(tried, " "); got != tc.want {
			t.Errorf("%+v: tried %s", tc, got)
		}
		if c.recordWhetherVoterAnswered(p, &Status{}); c.nextAddressOfVoter(2, at("b")) != p.endpoint {
			t.Errorf("%+v: the voter answered at %v, and the next request went elsewhere", tc, p.endpoint)
		}
	}
}
