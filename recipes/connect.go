package recipes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

// Config says how to reach ZooKeeper. Only Servers is required.
type Config struct {
	// Servers lists the ensemble as "host:port". An element may hold several, separated by commas, as
	// zookeeper.connect and the Addr of package embed do. It may end with a chroot, as in "a:2181,b:2181/team".
	// All paths are then relative to that znode, which is created if it is missing.
	Servers []string
	// SessionTimeout is how long a dead client keeps what it holds. The default is 10 s. The server may
	// choose another value, and the client then uses that.
	SessionTimeout time.Duration
	// Digest is "user:password" for the digest authentication scheme, which is not a SASL login.
	Digest string
	// ACL is given to the znodes that the client creates. The default allows everything to everyone.
	ACL []zk.ACL
	// Dial opens a connection. The default is TCP. An attempt has a third of the session timeout, or less if a
	// lease would run out. That includes the lookup of the name. Only the default goes on to a name's next
	// address if one accepts connections and then hangs or closes them.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// TLS, if set, encrypts the connections. Without a ServerName, each server must have a certificate for its
	// host in Servers.
	TLS *tls.Config
	// SASL, if set, logs in on each connection. It is a [DigestMD5] or a [Kerberos].
	SASL SASL
	// Logger is told of connections, and of lost sessions and leases. By default nothing is logged.
	Logger *slog.Logger
}

// complete checks the configuration, fills in the defaults, and returns the settings for the sessions.
func (cfg *Config) complete() (settings zkclient.Config, err error) {
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, 10*time.Second)
	switch {
	case len(cfg.Servers) == 0:
		return settings, errors.New("Config.Servers is empty")
	case cfg.SessionTimeout < 100*time.Millisecond || cfg.SessionTimeout > 24*time.Hour:
		return settings, fmt.Errorf("Config.SessionTimeout is %v; it must be from 100ms to 24h", cfg.SessionTimeout)
	case cfg.Digest != "" && !strings.Contains(cfg.Digest, ":"):
		return settings, errors.New("Config.Digest must have the form user:password")
	}
	if len(cfg.ACL) == 0 {
		cfg.ACL = zk.WorldACL(zk.PermAll)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	settings = zkclient.Config{SessionTimeout: cfg.SessionTimeout, Log: cfg.Logger}
	if cfg.Dial != nil {
		settings.Network = customNetwork{transport.OS(), cfg.Dial}
	}
	settings.Servers, settings.Chroot, err = parseServers(cfg.Servers)
	if err != nil {
		return settings, fmt.Errorf("Config.Servers: %w", err)
	}
	settings.Security, err = cfg.security()
	return settings, err
}

// parseServers returns the addresses and the chroot of some connect strings.
func parseServers(lists []string) (servers []string, chroot string, err error) {
	for _, list := range lists {
		hosts, _, _ := strings.Cut(list, "/")
		for host := range strings.SplitSeq(hosts, ",") {
			host = strings.TrimSpace(host)
			if host == "" || strings.Contains(host, " ") {
				return nil, "", fmt.Errorf("%q is not one host:port", host)
			}
		}
		addresses, suffix := zkclient.ParseConnectString(strings.TrimSpace(list))
		servers = append(servers, addresses...)
		switch {
		case suffix == "":
			continue
		case strings.Contains(suffix, ","):
			return nil, "", fmt.Errorf("%q must name the chroot once, after the last server", list)
		case chroot != "" && suffix != chroot:
			return nil, "", fmt.Errorf("there are two chroots, %q and %q", chroot, suffix)
		}
		if err := checkPath(suffix, maxChrootBytes); err != nil {
			return nil, "", fmt.Errorf("the chroot %q: %w", suffix, err)
		}
		chroot = suffix
	}
	return servers, chroot, nil
}

// customNetwork dials with Config.Dial.
type customNetwork struct {
	transport.Network
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (n customNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return n.dial(ctx, "tcp", address)
}
