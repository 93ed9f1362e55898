package healthquery

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/transport"
)

// clientPorts answers srvr and hlth at some addresses, and refuses connections to all others.
type clientPorts struct {
	transport.Network
	servers map[string]ServerView
}

func (p clientPorts) Dial(_ context.Context, addr string) (net.Conn, error) {
	view, open := p.servers[addr]
	if !open {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		word, _ := io.ReadAll(io.LimitReader(server, 4))
		if string(word) == "srvr" {
			fmt.Fprintln(server, "Mode:", view.Self.Role)
		} else {
			_ = json.NewEncoder(server).Encode(view)
		}
	}()
	return client, nil
}

// viewOf returns the view of a server that knows these roles of the servers z1, z2 and so on.
func viewOf(self int, roles string) (view ServerView) {
	for i, role := range strings.Fields(roles) {
		s := health.Server{ID: fmt.Sprint(i + 1), Addr: fmt.Sprint("z", i+1), Role: health.Role(role)}
		if i+1 == self {
			s.Report = new(health.Report)
			view.Self = s
		} else {
			view.Others = append(view.Others, s)
		}
	}
	return view
}

func expectProblems(t *testing.T, servers map[string]ServerView, addrs, want string) {
	t.Helper()
	collector := EnsembleCollector{Network: clientPorts{servers: servers}, Timeout: time.Hour}
	var problems []string
	for _, f := range collector.Collect(t.Context(), strings.Fields(addrs)).Findings() {
		if f.Severity > health.Info {
			problems = append(problems, fmt.Sprint(f.Name, "@", f.Node))
		}
	}
	if got := strings.Join(problems, " "); got != want {
		t.Errorf("from %s: got %q, want %q", addrs, got, want)
	}
}

func TestAnotherServerDoesNotAnswerForADeadMember(t *testing.T) {
	leader := viewOf(1, "leader follower unreachable")
	servers := map[string]ServerView{"z1": leader, "z2": leader, "z3": leader}
	expectProblems(t, servers, "z1", "zookeeper-server-down@3")
}

func TestClosedClientPortsAreNoOutage(t *testing.T) {
	servers := map[string]ServerView{"z2": viewOf(2, "leader follower unknown")}
	expectProblems(t, servers, "z2", "")

	servers["z1"] = viewOf(1, "leader unknown unknown") // Apache's leader does not tell the others' roles.
	expectProblems(t, servers, "z2", "zookeeper-server-down@3")

	delete(servers, "z2")
	expectProblems(t, servers, "z1", "")
}

func TestDeadServerWithTwoAddressesIsOneFinding(t *testing.T) {
	servers := map[string]ServerView{"z1": viewOf(1, "leader follower unreachable")}
	expectProblems(t, servers, "z1 alias3", "zookeeper-server-down@3")

	servers["z1"] = viewOf(1, "leader follower follower")
	expectProblems(t, servers, "z1 retired", "zookeeper-server-down@")
}
