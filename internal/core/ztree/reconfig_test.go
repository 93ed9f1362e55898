package ztree

import (
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func TestReconfig(t *testing.T) {
	for _, c := range []struct {
		scheme        string
		verdict, want jute.Code
		config        string
	}{
		{"super", jute.OK, jute.OK, "new"},
		{"super", jute.BadVersion, jute.BadVersion, ""},
		{"ip", jute.OK, jute.NoAuth, ""},
	} {
		tree := New(Config{ReconfigEnabled: true})
		r := tree.Apply(NewPlanner(tree.View(), NewSessions(1, 0, 1)).Plan(&Request{
			Op: jute.OpReconfig, Body: &Reconfig{Code: c.verdict, Config: []byte("new")},
			Auth: []jute.ID{{Scheme: c.scheme}},
		}, 1, 0))
		if n, _ := tree.View().Lookup(configPath); r.Code != c.want || string(n.Data()) != c.config {
			t.Errorf("%+v: reconfig = %v and leaves %q; want %v and %q",
				c, r.Code, n.Data(), c.want, c.config)
		}
	}
}
