package container

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"time"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/container/scratch"
)

// This file has what only Bitnami's Helm charts need.

// checkChartMetrics reports the chart's option metrics.jmx.enabled, whose exporter would find nothing, so that
// no alert would ever fire. Only the chart writes the key logs.dir. Earlier releases of this image ran the chart
// if the root was writable, so such a node gets a warning and keeps starting.
func (e *environment) checkChartMetrics(plan *kafkaPlan) error {
	if e.vars["JMX_PORT"] == "" || plan.settings["logs.dir"] == "" {
		return nil
	}
	const problem = "metrics.jmx.enabled (JMX_PORT) cannot work, because Kalda has no JMX; turn it off, set kalda.http.listener, and scrape /metrics there"
	if !scratch.IsWritable(e.imagePath(generatedConfigDir)) {
		return errors.New(problem)
	}
	e.warn(problem)
	return nil
}

// waitForPort imitates the command wait-for-port of Bitnami's images.
func waitForPort(env *cli.Env, args []string) int {
	flags := flag.NewFlagSet("wait-for-port", flag.ContinueOnError)
	flags.SetOutput(env.Err)
	host := flags.String("host", "localhost", "the host to connect to")
	state := flags.String("state", "inuse", "inuse or free")
	seconds := flags.Uint("timeout", 30, "the longest wait, in seconds")
	if flags.Parse(args) != nil || flags.NArg() != 1 || *state != "inuse" && *state != "free" {
		fmt.Fprintln(env.Err, "USAGE: wait-for-port [--host=HOST] [--state=inuse|free] [--timeout=SECONDS] PORT")
		return 2
	}
	addr := net.JoinHostPort(*host, flags.Arg(0))
	dialer := net.Dialer{Timeout: 5 * time.Second}
	for deadline := time.Now().Add(time.Duration(*seconds) * time.Second); ; time.Sleep(probePause) {
		found := "free"
		if conn, err := dialer.DialContext(context.Background(), "tcp", addr); err == nil {
			conn.Close()
			found = "inuse"
		}
		if found == *state {
			return 0
		}
		if time.Now().After(deadline) {
			fmt.Fprintf(env.Err, "wait-for-port: %s is still %s after %d s\n", addr, found, *seconds)
			return 1
		}
	}
}
