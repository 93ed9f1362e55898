//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/test/launch"
)

// initPortOffset keeps the nodes off the ports of a server that listens on all of this machine's addresses.
const initPortOffset = 11_000

// useInit configures and formats the nodes with the files that kalda init writes.
func (c *cluster) useInit(o *options) (err error) {
	if c.initDir, err = os.MkdirTemp(o.env.Work, c.kind+"-init-"); err != nil {
		return err
	}
	// All nodes get the same ports. A reserved port's number gives them addresses that no other run has.
	unique := o.env.Port()
	for i, n := range c.nodes {
		n.ID, n.Port = i+1, 9092+initPortOffset
		n.Host = fmt.Sprintf("127.%d.%d.%d", unique/256, unique%256, n.ID)
		n.addr = n.Address()
		n.ConfigFile = filepath.Join(c.initDir, n.Host, "server.properties")
		n.Data = filepath.Join(c.initDir, "data", n.Host, "kafka")
	}
	binary := cmp.Or(c.nodes[0].Binary, o.env.Kalda)
	err = o.env.Run(o.env.Work, nil, binary, "init", c.initDir,
		"--nodes", launch.List(c.nodes, func(n *node) string { return n.Host }),
		"--port-offset", fmt.Sprint(initPortOffset), "--config-dir", filepath.Join(c.initDir, "{host}"))
	if err != nil {
		return err
	}
	if err := c.useAdministrator(); err != nil {
		return err
	}
	return launch.Each(c.nodes, func(n *node) error {
		if n.Kind == launch.Apache {
			if err := errors.Join(n.adaptInitToApache(), n.avoidDNS()); err != nil {
				return err
			}
			return errors.Join(n.AppendConfig(serverProperties+c.settings), n.formatApacheAsFounder())
		}
		if err := n.AppendConfig(serverProperties + c.settings); err != nil {
			return err
		}
		return o.env.Run(n.Dir, nil, binary, "storage", "format", "-c", n.ConfigFile)
	})
}

// useAdministrator makes new connections trust the cluster's authority and log in as its administrator.
func (c *cluster) useAdministrator() error {
	authority, errAuthority := os.ReadFile(filepath.Join(c.initDir, "ca.crt"))
	admin, errAdmin := os.ReadFile(filepath.Join(c.initDir, "admin.properties"))
	if err := errors.Join(errAuthority, errAdmin); err != nil {
		return err
	}
	login := regexp.MustCompile(`username="(.+?)" password="(.+?)"`).FindStringSubmatch(string(admin))
	roots := x509.NewCertPool()
	if login == nil || !roots.AppendCertsFromPEM(authority) {
		return fmt.Errorf("%s lacks the administrator's login or the authority", c.initDir)
	}
	for _, n := range c.nodes {
		n.tls = &tls.Config{RootCAs: roots, ServerName: n.Host}
		n.login = scram.Auth{User: login[1], Pass: login[2]}.AsSha512Mechanism()
	}
	return nil
}

// adaptInitToApache removes Kalda's own settings, and the short timeouts, which a busy JVM would miss. It
// names the cipher suite that Kalda chooses.
func (n *node) adaptInitToApache() error {
	text, err := os.ReadFile(n.ConfigFile)
	if err != nil {
		return err
	}
	unwanted := regexp.MustCompile(`(?m)^(kalda\.[\w.]+|(broker|controller)\.[\w.]+\.ms)=.*\n`)
	return n.WriteConfig(unwanted.ReplaceAllString(string(text), "") + cipherSuiteProperty)
}

// avoidDNS gives a JVM its own list of hosts. Apache looks up the name of its address for every login.
func (n *node) avoidDNS() error {
	machine, err := os.Hostname()
	if err != nil {
		return err
	}
	path := filepath.Join(n.Dir, "hosts")
	n.JVM += " -Djdk.net.hosts.file=" + path
	return os.WriteFile(path, fmt.Appendf(nil, "127.0.0.1 localhost %s\n%s node\n", machine, n.Host), 0o600)
}

// formatApacheAsFounder passes to Apache's tool what Kalda's reads from the node's folder.
func (n *node) formatApacheAsFounder() error {
	dir := filepath.Dir(n.ConfigFile)
	id, errID := os.ReadFile(filepath.Join(dir, "cluster-id"))
	text, errFounding := os.ReadFile(filepath.Join(dir, "founding.json"))
	var founding struct{ Voters, Users []string }
	if err := errors.Join(errID, errFounding, json.Unmarshal(text, &founding)); err != nil {
		return err
	}
	n.ClusterID = strings.TrimSpace(string(id))
	flags := []string{"--initial-controllers", strings.Join(founding.Voters, ",")}
	for _, user := range founding.Users {
		flags = append(flags, "--add-scram", user)
	}
	return n.Format(flags...)
}

// useOrdinaryUser creates a user with ACLs for the loads' topics and groups, and makes new connections log in
// as that user. The administrator is a super user, for whom the nodes would look up no ACL.
func (c *cluster) useOrdinaryUser(ctx context.Context) error {
	user := scram.Auth{User: "app", Pass: fmt.Sprintf("%x", randomValue(16))}
	env, admin := c.nodes[0].Env, filepath.Join(c.initDir, "admin.properties")
	commands := [][]string{
		{
			"kafka-acls", "--add", "--allow-principal", "User:" + user.User, "--operation", "All",
			"--resource-pattern-type", "prefixed",
			"--topic", "bench-", "--topic", fleetPrefix, "--group", fleetPrefix,
		},
		{
			"kafka-configs", "--alter", "--entity-type", "users", "--entity-name", user.User,
			"--add-config", "SCRAM-SHA-512=[iterations=4096,password=" + user.Pass + "]",
		},
	}
	for _, args := range commands {
		args = append(args, "--bootstrap-server", c.nodes[0].addr, "--command-config", admin)
		if err := env.Run(c.initDir, nil, append([]string{env.Kalda}, args...)...); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		n.login = user.AsSha512Mechanism()
	}
	return c.start(ctx) // It waits until every node accepts the login, and so also has the earlier ACLs.
}

// logIn authenticates a new connection.
func (c *conn) logIn(ctx context.Context, mechanism sasl.Mechanism) error {
	var accepted kmsg.SASLHandshakeResponse
	if err := c.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}, &accepted); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(accepted.ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, c.RemoteAddr().String())
	for done := false; !done && err == nil; {
		var resp kmsg.SASLAuthenticateResponse
		if err := c.call(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, &resp); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		done, message, err = session.Challenge(resp.SASLAuthBytes)
	}
	return err
}
