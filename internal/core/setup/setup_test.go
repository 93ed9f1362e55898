package setup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/textfile"
)

func found(list string) (*Cluster, error) {
	nodes, err := ParseNodes(list)
	if err != nil {
		return nil, err
	}
	c := &Cluster{ID: "id", DataDir: "/data/{host}"}
	return c, c.Found(nodes)
}

func TestLayout(t *testing.T) {
	for list, want := range map[string]string{
		"a":                       "[a:9093]",
		"A., b ,c,d":              "[a:9093 b:9093 c:9093]",
		"a,b,c,d,e,f,g":           "[a:9093 b:9093 c:9093 d:9093 e:9093]",
		"a@x,b@x,c@y,d@z":         "[a:9093 c:9093 d:9093]",
		"[2001:DB8:0::1],b,c":     "[[2001:db8::1]:9093 b:9093 c:9093]",
		"a,b":                     "two nodes",
		"a,b,A":                   "twice",
		"localhost,127.0.0.1,::1": "twice",
		"a,b,127.0.0.1":           "loopback",
		"a@x,b,c":                 "has a rack",
		"a@":                      "the rack",
		"a,,c":                    "empty",
		"a:9092":                  "without a port",
		"../a":                    "not an IP address",
		"10.0.0.256":              "not an IP address",
		"0.0.0.0":                 "not an address",
	} {
		c, err := found(list)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(c.addresses(c.Voters(), controllerPort))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", list, got, want)
		}
	}
}

func TestSettings(t *testing.T) {
	for _, tc := range []struct {
		list      string
		zooKeeper bool
		want      string // a line of the last node
	}{
		{"a,b,c", false, "listeners=CLIENT://:9092,INTERNAL://:9091,CONTROLLER://:9093"},
		{"a,b,c", false, "min.insync.replicas=2"},
		{"a,b,c,d", false, "process.roles=broker"},
		{"a@x", false, "broker.rack=x"},
		{"::1", false, "kalda.http.listener=[::1]:9404"},
		{"a,b,c,d", true, "server.4=d:2888:3888:observer"},
		{"127.0.0.2", true, "secureClientPortAddress=127.0.0.2"},
	} {
		c, _ := found(tc.list)
		c.ZooKeeper = tc.zooKeeper
		if got := c.Settings(c.Nodes[len(c.Nodes)-1]).String(); !strings.Contains(got, "\n"+tc.want+"\n") {
			t.Errorf("%s lacks %s:\n%s", tc.list, tc.want, got)
		}
	}
}

func TestReplacementKeepsIDAndRole(t *testing.T) {
	c, _ := found("a@x,b@y,c@z")
	if rack := c.CriticalRack(); rack != "" {
		t.Errorf("%s is critical", rack)
	}
	n, err := c.Replace("b", Node{Host: "d", Rack: "x"})
	if err != nil || n != (Node{2, "d", "x", true}) || c.CriticalRack() != "x" {
		t.Errorf("got %v, %v", n, err)
	}
	if got := c.ClientSettings("")[0].Value; got != "a:9092,d:9092,c:9092" {
		t.Errorf("clients connect to %s", got)
	}
	if _, err := c.Replace("b", n); err == nil {
		t.Error("replaced an unknown node")
	}
}

func TestNewNodeTakesEdits(t *testing.T) {
	c, _ := found("kafka1,kafka2,kafka3,kafka4")
	edited := c.Settings(c.Nodes[0]).Values()
	edited["log.retention.ms"], edited["log.dirs"] = "-1", "/mnt"
	delete(edited, "broker.session.timeout.ms")
	f, review := c.SettingsLike(c.Nodes[3], c.Nodes[0], edited)
	got := f.Values()
	if got["log.retention.ms"] != "-1" || got["broker.session.timeout.ms"] != "" || got["node.id"] != "4" {
		t.Errorf("got\n%s", f)
	}
	if !slices.Equal(review, []string{"log.dirs"}) {
		t.Errorf("to review: %v", review)
	}
}

func TestShouldFound(t *testing.T) {
	now := time.Unix(1e9, 0)
	fresh, old := &Founding{Created: now}, &Founding{Created: now.Add(-2 * FoundingPeriod)}
	for i, tc := range []struct {
		facts         FormatFacts
		founds, fails bool
	}{
		{FormatFacts{Founding: fresh}, true, false},
		{FormatFacts{}, false, false},
		{FormatFacts{Founding: fresh, HasData: true}, false, false},
		{FormatFacts{Founding: fresh, HasElected: true}, false, false},
		{FormatFacts{Founding: old, HasElected: true}, false, false},
		{FormatFacts{Founding: old}, false, true},
		{FormatFacts{Founding: fresh, HasFounded: true}, false, false},
		{FormatFacts{Founding: old, IsConfirmed: true}, true, false},
		{FormatFacts{Founding: old, IsConfirmed: true, HasElected: true}, false, false},
		{FormatFacts{SoleVoter: true}, false, true},
	} {
		if founds, err := tc.facts.ShouldFound(now); founds != tc.founds || (err != nil) != tc.fails {
			t.Errorf("case %d: got %v, %v", i, founds, err)
		}
	}
}

func TestRemove(t *testing.T) {
	c := &Cluster{DataDir: "/d"}
	for i, host := range strings.Fields("a b c d e f") {
		c.Nodes = append(c.Nodes, Node{ID: i + 1, Host: host, Voter: i < 3})
	}
	for _, step := range [][2]string{
		{"x", "no node"}, {"a", "<nil>"}, {"b", "one voter"}, {"f", "<nil>"}, {"e", "<nil>"}, {"d", "three nodes"},
	} {
		if _, err := c.Remove(step[0]); !strings.Contains(fmt.Sprint(err), step[1]) {
			t.Errorf("%s: got %v, want %s", step[0], err, step[1])
		}
	}
	if added, err := c.Add([]Node{{Host: "g"}}); err != nil || added[0].ID != 7 {
		t.Errorf("added %v, %v; want an id that no node has had", added, err)
	}
}

func TestRotationTakesStepsInOrder(t *testing.T) {
	r, steps := Rotation{1, 1, 1}, []string{StepTrust, StepSign, StepRetire}
	for i, want := range []Rotation{{1, 1, 2}, {1, 2, 2}, {2, 2, 2}} {
		if r.Take(steps[(i+1)%3]) == nil {
			t.Fatalf("skipped %s", steps[i])
		}
		if err := r.Take(steps[i]); err != nil || r != want {
			t.Fatalf("%s: got %v, %v", steps[i], r, err)
		}
	}
}

func TestUpdate(t *testing.T) {
	for text, want := range map[string]string{
		"# c\r\nk = a,\\\r\n  b\r\nz=1": "# c\nk=v\nz=1\n",
		"z=1":                           "z=1\nk=v\n",
	} {
		if got, err := Update(text, Setting{"k", "v"}); got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func FuzzParseNodes(f *testing.F) {
	f.Add("a@x,[2001:db8::1]@y,192.0.2.1@z")
	f.Fuzz(func(t *testing.T, list string) {
		c, err := found(list)
		if err != nil {
			return
		}
		n := c.Nodes[0]
		values, err := textfile.Properties([]byte(c.Settings(n).String()))
		if err != nil || values["broker.rack"] != n.Rack || strings.ContainsAny(n.Host, `/\ `) {
			t.Errorf("the settings of %+v have the rack %q, %v; want the node's rack, nil, and no slash, backslash or space in the host",
				n, values["broker.rack"], err)
		}
	})
}

func TestRegistrySettings(t *testing.T) {
	c := &Cluster{SchemaRegistry: true, Nodes: []Node{{Host: "a"}, {Host: "::1"}}}
	const servers, key, current = "bootstrap.servers", "schema.registry.url", "https://a:8081,https://[::1]:8081"
	for name, test := range map[string]struct {
		present map[string]string
		want    []Setting
	}{
		"new":           {nil, []Setting{{key, current}}},
		"another node":  {map[string]string{servers: "b:9092", key: "https://b:8081"}, []Setting{{key, current}}},
		"edited":        {map[string]string{servers: "b:9092", key: "https://balancer"}, nil},
		"older release": {map[string]string{servers: "b:9092"}, nil},
	} {
		if got := c.RegistrySettings(test.present); !slices.Equal(got, test.want) {
			t.Errorf("%s: RegistrySettings() = %v; want %v", name, got, test.want)
		}
	}
	c.SchemaRegistry = false
	if got := c.RegistrySettings(nil); got != nil {
		t.Errorf("without a registry, RegistrySettings() = %v; want none", got)
	}
}
