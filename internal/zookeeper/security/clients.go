package security

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// Clients authenticates clients, and turns what they have proved into identities for ACLs.
type Clients struct {
	TLS      *TLS                           // nil if no client port accepts TLS
	SASL     *jaas.Reloading[zkauth.Server] // nil without a JAAS section
	Required []string                       // schemes of which a client needs one; empty if none is needed

	z     *zoocfg.Config
	rules *kerberos.Rules
}

func (l *loader) loadClients(c *Clients) (err error) {
	z := l.z
	c.z, c.Required = z, z.RequiredSchemes()
	if z.ServesClientTLS() {
		c.TLS, err = l.loadTLS("ssl.", zksetting.SSLAllowReverseDNSLookup, zksetting.SSLClientHostnameVerification)
		if err != nil {
			return err
		}
	}
	section := z.Text(zksetting.SASLServerconfig)
	if l.logins[section] == nil && !z.IsSet(zksetting.SASLServerconfig) && !slices.Contains(c.Required, "sasl") {
		return nil
	}
	if c.SASL, err = jaas.NewReloading(z.Properties, section, l.log, c.newSASLServer); err != nil {
		return fmt.Errorf("JAAS section %s: %w", section, err)
	}
	realm := ""
	if acceptor := c.SASL.Current().Kerberos; acceptor != nil {
		realm = acceptor.DefaultRealm()
	}
	if c.rules, err = kerberos.ParseRules([]string{z.Text(zksetting.SecurityAuthToLocal)}, realm); err != nil {
		return fmt.Errorf("security.auth_to_local: %w", err)
	}
	return nil
}

func (c *Clients) newSASLServer(section []jaas.Module, properties map[string]string) (*zkauth.Server, error) {
	server, err := zkauth.NewServer(section, properties)
	if err != nil {
		return nil, err
	}
	// Apache ZooKeeper uses this password only for a user that the JAAS section lists.
	password, set := c.z.String(zksetting.SASLAuthenticationProviderSuperPassword)
	if _, listed := server.Passwords["super"]; set && listed {
		server.Passwords["super"] = password
	}
	return server, nil
}

// Admits reports whether a connection with these identities may send requests.
func (c *Clients) Admits(ids []jute.ID) bool {
	return len(c.Required) == 0 ||
		slices.ContainsFunc(ids, func(id jute.ID) bool { return slices.Contains(c.Required, id.Scheme) })
}

// CertificateIdentities returns the identities of a verified certificate, which may be nil.
func (c *Clients) CertificateIdentities(cert *x509.Certificate) (ids []jute.ID) {
	if cert == nil || !c.z.HasScheme("x509") {
		return nil
	}
	name := tlsinfo.SubjectName(cert)
	if name != "" && name == c.z.Text(zksetting.X509AuthenticationProviderSuperUser) {
		ids = append(ids, jute.ID{Scheme: "super", ID: name})
	}
	return append(ids, jute.ID{Scheme: "x509", ID: name})
}

// SASLIdentities returns the identities of an authenticated user or Kerberos principal.
func (c *Clients) SASLIdentities(principal string) []jute.ID {
	name := c.localName(principal)
	ids := []jute.ID{{Scheme: "sasl", ID: name}}
	if name != "" && slices.Contains(c.z.Indexed("superUser"), name) {
		ids = append(ids, jute.ID{Scheme: "super"})
	}
	return ids
}

// localName applies the name rules. A principal that matches none keeps its realm, so that a user of a
// trusted foreign realm cannot pass for a local one.
func (c *Clients) localName(principal string) string {
	short, err := c.rules.ShortName(principal)
	if err != nil || !strings.Contains(principal, "@") {
		return principal
	}
	name := kerberos.ParseName(principal)
	name.Primary = short
	if c.z.Bool(zksetting.KerberosRemoveHostFromPrincipal) {
		name.Host = ""
	}
	if c.z.Bool(zksetting.KerberosRemoveRealmFromPrincipal) {
		name.Realm = ""
	}
	return name.String()
}
