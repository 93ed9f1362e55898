package ensemble

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

// mntrLines returns the lines of mntr whose names contain part, without the prefix zk_ and the suffix
// _per_namespace.
func mntrLines(t *testing.T, s *Server, part string) string {
	t.Helper()
	var out []string
	for line := range strings.Lines(ask(t, s, "mntr")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok && strings.Contains(name, part) {
			name = strings.TrimSuffix(strings.TrimPrefix(name, "zk_"), "_per_namespace")
			out = append(out, name+" "+value)
		}
	}
	return strings.Join(out, "\n")
}

// The same requests gave these numbers on Apache ZooKeeper 3.9.5.
func TestNamespaces(t *testing.T) {
	s := serve(t, "enforceQuota=true")
	c := open(t, s)
	c.create("/nsx", "12345", 0)
	c.create("/nsx/ab", "123", 0)
	c.call(jute.OpCreate, createOf("/nsx", "12345", 0), nil) // It fails, and is not counted.
	c.must(jute.OpSetData, setOf("/nsx", 7), nil)
	c.must(jute.OpSetData, &jute.SetDataRequest{Path: "/nsx", Version: -1}, nil)
	c.must(jute.OpSetACL, &jute.SetACLRequest{Path: "/nsx", ACL: jute.OpenACL(), Version: -1}, nil)
	for _, r := range []struct {
		op   jute.OpCode
		path string
	}{
		{jute.OpGetData, "/nsx/ab"},
		{jute.OpExists, "/nsx/ab"},
		{jute.OpGetData, "/nsx/zz"},
		{jute.OpGetChildren, "/nsx"},
		{jute.OpGetChildren2, "/nsx"},
	} {
		c.call(r.op, &jute.PathWatch{Path: r.path}, nil)
	}
	c.must(jute.OpMultiRead, &jute.MultiRequest{Ops: []jute.Op{
		{Type: jute.OpGetData, Body: &jute.PathWatch{Path: "/nsx/ab"}},
		{Type: jute.OpGetChildren, Body: &jute.PathWatch{Path: "/nsx"}},
	}}, nil)
	c.must(jute.OpMulti, &jute.MultiRequest{Ops: []jute.Op{{Type: jute.OpSetData, Body: setOf("/nsx", 2)}}}, nil)
	c.must(jute.OpDelete, &jute.PathVersion{Path: "/nsx/ab", Version: -1}, nil)
	want := `avg_nsx_read 75.5
min_nsx_read 74
max_nsx_read 78
cnt_nsx_read 6
sum_nsx_read 453
avg_nsx_write 7.8333
min_nsx_write 4
max_nsx_write 11
cnt_nsx_write 6
sum_nsx_write 47`
	if got := mntrLines(t, s, "nsx"); got != want {
		t.Errorf("%s\nnot\n%s", got, want)
	}
	checkQuotaMetrics(t, s, c)
}

// checkQuotaMetrics checks that mntr reports the usage and limit of a quota, preferring the hard limit, and
// that writes beyond a hard limit are refused and counted.
func checkQuotaMetrics(t *testing.T, s *Server, c *client) {
	t.Helper()
	const at = "/zookeeper/quota/nsx"
	c.create(at, "", 0)
	c.create(at+"/zookeeper_limits", "count=2,bytes=10=;byteHardLimit=8;countHardLimit=3", 0)
	c.create(at+"/zookeeper_stats", "count=0,bytes=0", 0)
	codes := []jute.Code{
		c.call(jute.OpCreate, createOf("/nsx/q1", "1", 0), nil).Err,
		c.call(jute.OpCreate, createOf("/nsx/q2", "1", 0), nil).Err,
		c.call(jute.OpCreate, createOf("/nsx/q3", "1", 0), nil).Err,
		c.call(jute.OpSetData, setOf("/nsx/q1", 10), nil).Err,
	}
	if fmt.Sprint(codes) != fmt.Sprint([]jute.Code{jute.OK, jute.OK, jute.QuotaExceeded, jute.QuotaExceeded}) {
		t.Errorf("three creates and a setData = %v; want OK twice, then QuotaExceeded twice", codes)
	}
	want := `nsx_quota_count_limit 3
nsx_quota_bytes_limit 8
nsx_quota_count_usage 3
nsx_quota_bytes_usage 4
nsx_quota_exceeded_error 2`
	if got := mntrLines(t, s, "nsx_quota"); got != want {
		t.Errorf("%s\nnot\n%s", got, want)
	}
	c.must(jute.OpSetData, &jute.SetDataRequest{
		Path: at + "/zookeeper_limits", Data: []byte("count=3,bytes=10"), Version: -1,
	}, nil)
	c.create("/nsx/q4", "1", 0)
	c.create("/nsx/q5", "1", 0) // a soft limit refuses nothing
	c.must(jute.OpDelete, &jute.PathVersion{Path: at + "/zookeeper_limits", Version: -1}, nil)
	if got := mntrLines(t, s, "nsx_quota"); got != `nsx_quota_count_usage 5
nsx_quota_bytes_usage 6
nsx_quota_exceeded_error 2` {
		t.Errorf("without limits: %s", got)
	}
}

// "auth" in an ACL stands for the user that a super user logged in as.
func TestAuthACLOfSuperUser(t *testing.T) {
	s := serve(t, "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=")
	c := open(t, s)
	c.must(jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte("super:test")}, nil)
	mine := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
	c.must(jute.OpCreate, &jute.CreateRequest{Path: "/mine", ACL: mine}, nil)
	var who jute.WhoAmIResponse
	c.must(jute.OpWhoAmI, nil, &who)
	if got := fmt.Sprint(who.Clients); got != "[{ip 127.0.0.1} {super } {digest super}]" {
		t.Error(got)
	}
	if h := open(t, s).call(jute.OpGetData, &jute.PathWatch{Path: "/mine"}, nil); h.Err != jute.NoAuth {
		t.Errorf("anybody else: %v", h.Err)
	}
}
