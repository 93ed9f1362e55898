package kubernetes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

const (
	httpPort       = "9404" // of every pod
	healthTimeout  = 4 * time.Second
	maxHealthBytes = 4096
	pollInterval   = time.Second
)

// Like the kubelet, this client verifies no certificate. It sends no secret.
var healthClient = &http.Client{
	Timeout:   healthTimeout,
	Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

// checkHealth asks the route "live" or "ready" of a pod's server. An empty host stands for this pod.
func (in *invocation) checkHealth(ctx context.Context, host, route string) error {
	ownHost, port, err := net.SplitHostPort(in.settings["kalda.http.listener"])
	if err != nil {
		return fmt.Errorf("kalda.http.listener: %w", err)
	}
	scheme := "http"
	if in.settings["kalda.http.ssl.enable"] == "true" {
		scheme = "https"
	}
	url := scheme + "://" + net.JoinHostPort(cmp.Or(host, ownHost, "localhost"), port) + "/health/" + route
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := healthClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(resp.Body, maxHealthBytes))
	return errors.New(strings.TrimSpace(string(reason)))
}

// await repeats a check until it passes, and prints each new reason for waiting. If ctx ends first, it
// returns the last reason that was not caused by that.
func await(ctx context.Context, out io.Writer, check func(context.Context) error) error {
	var reason error
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		isNew := reason == nil || err.Error() != reason.Error()
		if isNew && ctx.Err() == nil {
			reason = err
			fmt.Fprintln(out, "Waiting:", reason)
		}
		if !clock.Sleep(ctx.Done(), pollInterval) {
			return cmp.Or(reason, err)
		}
	}
}
