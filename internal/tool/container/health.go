package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
)

const (
	healthTimeout   = 10 * time.Second
	maxHealthAnswer = 4 << 10
)

var errNoServer = errors.New("no server of the entry point has opened its ports in this container")

// health is `kalda container health [live|ready]`.
//
// Without an argument it is the image's HEALTHCHECK, which asks for live. Ready would be harmful as a
// default: Swarm replaces unhealthy containers and does not resolve their names, so a quorum could never
// form. For the same reason it passes in a container that runs something other than the entry point, such as
// a client.
func health(env *cli.Env, args []string) int {
	route := "live"
	if len(args) > 0 {
		route = args[0]
	}
	if len(args) > 1 || route != "live" && route != "ready" {
		fmt.Fprintln(env.Err, "USAGE: kalda container health [live|ready]")
		return 1
	}
	switch err := askHealth(route); {
	case len(args) == 0 && errors.Is(err, errNoServer) && !isEntryPointRunning():
		fmt.Fprintln(env.Out, "nothing to check: the entry point is not running")
	case err != nil:
		fmt.Fprintf(env.Err, "not %s: %v\n", route, err)
		return 1
	default:
		fmt.Fprintln(env.Out, route)
	}
	return 0
}

func askHealth(route string) error {
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", serve.HealthSocket())
	if err != nil {
		return errNoServer
	}
	defer conn.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/health/"+route, nil)
	if err != nil {
		return err
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	response, err := (&http.Transport{DialContext: dial}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, maxHealthAnswer))
	return errors.New(strings.TrimSpace(string(reason)))
}

func isEntryPointRunning() bool {
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	return slices.ContainsFunc(processes, func(file string) bool {
		line, _ := os.ReadFile(file)
		args := strings.Split(string(line), "\x00") // The last one is empty.
		return len(args) > 2 && filepath.Base(args[0]) == "kalda" && args[1] == "container" &&
			utility(args[2]) == nil
	})
}
