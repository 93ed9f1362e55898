package certs

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/security/jvmsecurity"
)

// CheckSystemProperties refuses the Java system properties that ask for checks that Kalda does not make.
func CheckSystemProperties(properties map[string]string) error {
	if err := checkRevocation(properties); err != nil {
		return fmt.Errorf("-D%w", err)
	}
	for _, name := range []string{"jdk.tls.server.SignatureSchemes", "jdk.tls.client.SignatureSchemes"} {
		if properties[name] != "" {
			return fmt.Errorf("-D%s is not supported: Kalda cannot restrict the signature schemes of TLS", name)
		}
	}
	for _, name := range []string{"jdk.tls.allowLegacyMasterSecret", "sun.security.ssl.allowLegacyHelloMessages"} {
		if strings.EqualFold(properties[name], "false") {
			return fmt.Errorf("-D%s=false is not supported: remove it, and enable only TLSv1.3 to refuse such peers", name)
		}
	}
	if err := checkSecurityFile(properties); err != nil {
		return fmt.Errorf("-D%s=%s: %w", jvmsecurity.FileProperty, properties[jvmsecurity.FileProperty], err)
	}
	return nil
}

func checkRevocation(properties map[string]string) error {
	for _, name := range []string{
		"com.sun.net.ssl.checkRevocation", "com.sun.security.enableCRLDP", "ocsp.enable",
		"com.ibm.jsse2.checkRevocation", "com.ibm.security.enableCRLDP",
		"jdk.tls.server.enableStatusRequestExtension", // OCSP stapling
	} {
		if strings.EqualFold(strings.TrimSpace(properties[name]), "true") {
			return fmt.Errorf("%s=true is not supported: Kalda cannot check certificates for revocation", name)
		}
	}
	return nil
}

func checkSecurityFile(system map[string]string) error {
	properties, err := jvmsecurity.Read(system)
	if err != nil {
		return err
	}
	for _, name := range []string{"jdk.tls.disabledAlgorithms", "jdk.certpath.disabledAlgorithms"} {
		if strings.TrimSpace(properties[name]) != "" {
			return fmt.Errorf("%s is not supported: list the enabled protocols and cipher suites instead", name)
		}
	}
	if properties["include"] != "" {
		return errors.New("include is not supported: put that file's properties in this one")
	}
	return checkRevocation(properties)
}

// JVMSettings are the jdk.tls.* system properties that restrict a handshake.
type JVMSettings struct{ server, client jvmLists }

// jvmLists are the settings for one side of a connection.
type jvmLists struct {
	protocols, suites, groups []string
	maxChain                  int
}

// JVMSettingsOf reads the settings from Java's system properties.
func JVMSettingsOf(properties map[string]string) JVMSettings {
	list := func(name string) []string {
		return strings.Fields(strings.NewReplacer(",", " ", `"`, "").Replace(properties["jdk.tls."+name]))
	}
	side := func(name string) jvmLists {
		maxChain, _ := strconv.Atoi(cmp.Or(properties["jdk.tls."+name+".maxInboundCertificateChainLength"],
			properties["jdk.tls.maxCertificateChainLength"]))
		return jvmLists{list(name + ".protocols"), list(name + ".cipherSuites"), list("namedGroups"), maxChain}
	}
	return JVMSettings{server: side("server"), client: side("client")}
}

// ForZooKeeper drops the defaults that Apache ZooKeeper never uses on its client and quorum connections,
// because it has its own.
func (s JVMSettings) ForZooKeeper() JVMSettings {
	s.server.protocols, s.server.suites = nil, nil
	s.client.protocols, s.client.suites = nil, nil
	return s
}

// policyFor follows Java: the protocols and suites are defaults, which the options replace.
func (l jvmLists) policyFor(o *Options) (policy, error) {
	protocols, suites := o.Protocols, o.CipherSuites
	if len(protocols) == 0 || slices.Equal(protocols, []string{"TLS"}) {
		protocols = l.protocols
	}
	if len(suites) == 0 {
		// Java skips the names that it does not know, such as OpenSSL's.
		suites = slices.DeleteFunc(slices.Clone(l.suites), func(name string) bool { return !isSuiteName(name) })
	}
	p, err := newPolicy(protocols, suites)
	if err != nil {
		return p, err
	}
	p.maxChain = l.maxChain
	known := map[string]tls.CurveID{
		"x25519": tls.X25519, "secp256r1": tls.CurveP256, "secp384r1": tls.CurveP384, "secp521r1": tls.CurveP521,
	}
	for _, name := range l.groups {
		if id, ok := known[strings.ToLower(name)]; ok {
			p.groups = append(p.groups, id)
		}
	}
	if len(l.groups) > 0 && len(p.groups) == 0 {
		return p, errors.New("-Djdk.tls.namedGroups must include x25519, secp256r1, secp384r1 or secp521r1")
	}
	return p, nil
}
