package admin

import (
	"crypto/tls"
	"net/netip"

	"github.com/kalda/kalda/internal/console/access"
	"github.com/kalda/kalda/internal/format/jute"
)

// consoleSecurity returns how the console identifies users, and its TLS configuration if it has one.
func (a *Admin) consoleSecurity() (*access.Gate, *tls.Config, error) {
	gate := &access.Gate{PlaintextLogin: a.config.Bool("kalda.http.plaintext.login.enable")}
	if !a.needsLogin() {
		gate.Anonymous = func(netip.Addr) *access.User { return new(access.User) }
		gate.Password = func(name, password string, _ netip.Addr) *access.User {
			ids, _ := a.server.Authenticate(&jute.AuthPacket{Scheme: "digest", Auth: []byte(name + ":" + password)})
			return &access.User{Name: name, ZooKeeper: ids}
		}
	}
	return gate, nil, nil
}

func (a *Admin) needsLogin() bool {
	z := a.config
	return z.Bool("enforce.auth.enabled") || z.Bool("sessionRequireClientSASLAuth") ||
		z.IsSet("secureClientPort")
}
