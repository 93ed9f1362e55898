package recipes

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"strconv"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/zkclient"
)

// SASL is a login: a [DigestMD5] or a [Kerberos]. ACLs name its user in the scheme "sasl".
//
// [Connect] fails with [zk.ErrAuthFailed] if a server rejects the login. If that happens later, as while a
// password is being changed, the client loses its session and keeps trying to open another.
type SASL interface {
	login() login
}

// login holds the settings that a Java client would use.
type login struct {
	module           jaas.Module
	systemProperties map[string]string
}

// DigestMD5 logs in as a user of the servers' DigestLoginModule.
type DigestMD5 struct {
	User, Password string
}

func (d DigestMD5) login() login {
	options := map[string]string{"username": d.User, "password": d.Password}
	return login{jaas.Module{Class: zkauth.DigestLoginModule, Options: options}, nil}
}

// Kerberos logs in with GSSAPI. The zero value uses the tickets from kinit.
type Kerberos struct {
	// Principal is the client's name. It is required with a Keytab.
	Principal string
	// Keytab is the file with the principal's keys. It may be replaced while the client runs.
	Keytab string
	// TicketCache is a file that kinit maintains. Without a Keytab, the default is $KRB5CCNAME, or else the
	// user's standard file.
	TicketCache string
	// ConfigFile is the path of krb5.conf. The default is $KRB5_CONFIG, or else the system's.
	ConfigFile string
	// Service is the first part of the servers' principals, "zookeeper" by default. The second is each server's
	// canonical host name. If all servers share one principal, give all of it: "zookeeper/ensemble@REALM".
	Service string
}

func (k Kerberos) login() login {
	options := map[string]string{
		"principal":      k.Principal,
		"useKeyTab":      strconv.FormatBool(k.Keytab != ""),
		"keyTab":         k.Keytab,
		"useTicketCache": strconv.FormatBool(k.Keytab == "" || k.TicketCache != ""),
		"ticketCache":    k.TicketCache,
	}
	properties := map[string]string{kerberos.ConfigProperty: k.ConfigFile}
	if service := kerberos.ParseName(k.Service); service.Host != "" {
		properties["zookeeper.server.principal"] = k.Service
	} else {
		properties["zookeeper.sasl.client.username"] = service.Primary
		properties["zookeeper.server.realm"] = service.Realm
	}
	return login{jaas.Module{Class: kerberos.LoginModule, Options: options}, properties}
}

func (cfg *Config) security() (security zkclient.Security, err error) {
	if cfg.TLS != nil {
		base := cfg.TLS.Clone()
		security.TLS = func(host string) *tls.Config {
			forHost := base.Clone()
			forHost.ServerName = cmp.Or(base.ServerName, host)
			return forHost
		}
	}
	if cfg.SASL != nil {
		l := cfg.SASL.login()
		if err := security.UseLogin(l.module, l.systemProperties); err != nil {
			return security, fmt.Errorf("Config.SASL: %w", err)
		}
	}
	return security, nil
}
