package doctor

import (
	"net"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/zkclient"
)

// checkKafkaCertificates inspects the key stores and trust stores of every TLS listener, and those for
// connecting to controllers or ZooKeeper.
func (x *examination) checkKafkaCertificates(settings config.Scope) {
	c := x.cfg
	properties := x.systemProperties()
	for _, l := range slices.Concat(c.BrokerListeners, c.ControllerListeners) {
		if l.Protocol != config.SSL && l.Protocol != config.SASLSSL {
			continue
		}
		internal := l.Name == c.InterBrokerListener || slices.Contains(c.ControllerListenerNames, l.Name)
		use := certs.Use{Hosts: x.listenerHosts(l.Name), BetweenNodes: internal}
		options := authn.TLSOptions(settings.OnListener(l.Name), l.Protocol, properties)
		x.inspectCertificates("listener "+l.Name, options, use)
	}
	if !c.Controller && len(c.ControllerListenerNames) > 0 {
		name := c.ControllerListenerNames[0]
		if protocol := c.ProtocolOf(name); protocol == config.SSL || protocol == config.SASLSSL {
			options := authn.TLSOptions(settings.OnListener(name), protocol, properties)
			x.inspectCertificates("connections to listener "+name, options, certs.Use{})
		}
	}
	if c.Bool(setting.KaldaHTTPSSLEnable) {
		// The HTTPS listener reads its ssl.* keys as a SASL_SSL listener does; see authn.Node.HTTPS.
		options := authn.TLSOptions(c.OnListener("HTTP"), config.SASLSSL, properties)
		host, _, _ := net.SplitHostPort(c.HTTPListener)
		use := httpsCertificateUse(host, x.listenerHosts(c.InterBrokerListener))
		x.inspectCertificates("kalda.http.listener", options, use)
	}
	if c.ZooKeeper != nil {
		if s, err := zkclient.LoadSecurity(properties, c.ZooKeeperSettings(), nil); err == nil && s.TLS != nil {
			x.inspectCertificates("zookeeper.ssl.*", s.TLSOptions, certs.Use{})
		}
	}
}

// listenerHosts returns the host names under which others connect to a listener.
func (x *examination) listenerHosts(name string) []string {
	machine := ""
	if !x.isSingleNode() {
		machine, _ = x.host.Hostname()
	}
	return authn.ListenerHosts(x.cfg, name, machine)
}

// inspectCertificates reports the problems of one key store and trust store. where names the listener or the
// keys that configure the stores.
func (x *examination) inspectCertificates(where string, options certs.Options, use certs.Use) {
	for _, p := range certs.Inspect(options, use, x.host.Now()) {
		severity := Warning
		if p.Fatal {
			severity = Error
		}
		x.addFindingOnce(severity, "tls", x.keyLocation(where), p.What, p.Remedy)
	}
	x.recordCheck("certificates of "+where, problemAt("tls", x.keyLocation(where)))
}

// hostUnlessWildcard returns a list with only host, or nil if host is empty or a wildcard such as 0.0.0.0.
func hostUnlessWildcard(host string) []string {
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return nil
	}
	return []string{host}
}

// httpsCertificateUse returns the host names that an HTTPS listener's certificate must have. If the listener
// is bound to a host name, that is the name. If it is bound to an IP address or to all interfaces, clients
// presumably reach it under otherNames, the host names of the server's other listeners.
func httpsCertificateUse(bound string, otherNames []string) certs.Use {
	if bound == "" || net.ParseIP(bound) != nil {
		return certs.Use{Hosts: otherNames}
	}
	return certs.Use{Hosts: []string{bound}}
}
