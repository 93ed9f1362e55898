package admin

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/zookeeper/metrics"
)

// idleServer is a server without clients.
type idleServer struct {
	Server
	role Role
	tree *ztree.Tree
}

func (s *idleServer) Role() Role                    { return s.role }
func (s *idleServer) View() *ztree.View             { return s.tree.View() }
func (*idleServer) Stats() Stats                    { return Stats{} }
func (*idleServer) Connections() []ConnStats        { return nil }
func (*idleServer) SessionBuckets() []Bucket        { return nil }
func (*idleServer) DirSizes() (int64, int64, error) { return 0, 0, nil }

const servers = `server.1=127.0.0.1:2881:3881;127.0.0.1:2181
server.2=127.0.0.1:2882:3882;127.0.0.1:2182
server.3=127.0.0.1:2883:3883:observer;127.0.0.1:2183
`

// member returns a function that sends a word, or a command that begins with a slash, to a server in a role.
func member(t *testing.T, role Role) func(string) string {
	t.Helper()
	dir := t.TempDir()
	text := servers + "initLimit=20\nsyncLimit=10\n4lw.commands.whitelist=*\ndataDir=" + dir
	written := errors.Join(os.WriteFile(dir+"/zoo.cfg", []byte(text), 0o600),
		os.WriteFile(dir+"/myid", fmt.Append(nil, role.ID), 0o600))
	config, _, err := zoocfg.Load(dir+"/zoo.cfg", "")
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	role.Members = config.Members
	server := &idleServer{role: role, tree: ztree.New(ztree.Config{})}
	if role.Mode == Leader {
		server.tree.SetZxid(1 << 32)
	}
	a := New(server, &metrics.Set{}, config, slog.New(slog.DiscardHandler))
	return func(name string) string {
		out := httptest.NewRecorder()
		if IsWord(name) {
			a.AnswerWord(name, nil, out)
		} else {
			a.newHandler().ServeHTTP(out, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/commands"+name, nil))
		}
		return out.Body.String()
	}
}

func TestRoles_AnswerAsApache(t *testing.T) {
	for file, role := range map[string]Role{
		"follower-3.9.5.txt": {Mode: Follower, ID: 1},
		"leader-3.9.5.txt":   {Mode: Leader, ID: 2, Learners: []Learner{{ID: 1, Synced: true}, {ID: 3, Observer: true, Synced: true}}},
		"observer-3.9.5.txt": {Mode: Observer, ID: 3},
	} {
		role.Serving, role.Phase, role.Leader = true, "broadcast", 2
		ask := member(t, role)
		recorded, err := os.ReadFile("testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range strings.Split(string(recorded), "\n== ")[1:] {
			name, want, _ := strings.Cut(part, "\n")
			if got := ask(name); !strings.Contains(got, want) {
				t.Errorf("%s, %s: got\n%s\nwithout Apache's\n%s", role.Mode, name, got, want)
			}
		}
	}
}

func TestRoles_WithoutAQuorum(t *testing.T) {
	for mode, answers := range map[Mode]map[string]string{
		Looking: {
			"ruok": "imok", "isro": "null", "srvr": notServing, "mntr": notServing, "/ruok": notServing,
			"/zabstate": `"zabstate" : "election"`, "/monitor": `"server_state" : "looking"`,
		},
		ReadOnly: {
			"isro": "ro", "srvr": "Mode: read-only", "stat": "\nREAD-ONLY mode;", "/isro": `"read_only" : true`,
			"/leader": "server is not initialized",
		},
	} {
		ask := member(t, Role{Mode: mode, ID: 1, Phase: "election", Serving: mode == ReadOnly})
		for name, want := range answers {
			if got := ask(name); !strings.Contains(got, want) {
				t.Errorf("%s, %s: %q lacks %q", mode, name, got, want)
			}
		}
	}
}

func TestOwnClientAddressComesFromClientPort(t *testing.T) {
	a := &Admin{config: &zoocfg.Config{ClientAddr: ":2181"}}
	q := &request{handler: &handler{Admin: a}, role: Role{ID: 1}}
	for id, want := range map[int64]string{1: "0.0.0.0:2181", 2: ""} {
		if got := q.clientAddr(zoocfg.Server{ID: id}); got != want {
			t.Errorf("server %d: got %q, want %q", id, got, want)
		}
	}
}
