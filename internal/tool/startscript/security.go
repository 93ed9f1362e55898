package startscript

import (
	"slices"
	"strings"
)

// securityPrefixes begin the names of the JVM's properties for TLS, logins and cryptography.
var securityPrefixes = []string{
	"java.security.", "javax.net.ssl.", "javax.security.", "jdk.tls.", "jdk.certpath.", "jdk.security.",
	"jdk.sasl.", "jsse.", "com.sun.net.ssl.", "com.sun.security.", "sun.security.", "com.ibm.jsse2.",
	"https.protocols", "https.cipherSuites", "org.bouncycastle.", "com.redhat.fips",
}

// handledPrefixes begin the names of those that need no warning.
var handledPrefixes = []string{
	// These are applied or refused by the code for TLS and logins.
	"java.security.auth.login.config", "java.security.krb5.", "java.security.properties", securityManager,
	"javax.net.ssl.trustStore", "sun.security.krb5.principal", "jdk.tls.namedGroups",
	"jdk.tls.server.protocols", "jdk.tls.server.cipherSuites", "jdk.tls.server.maxInbound",
	"jdk.tls.client.protocols", "jdk.tls.client.cipherSuites", "jdk.tls.client.maxInbound",
	"jdk.tls.maxCertificateChainLength",
	// Kalda has no finite-field Diffie-Hellman and no renegotiation, and uses the kernel's random numbers.
	"jdk.tls.ephemeralDHKeySize", "jdk.tls.rejectClientInitiatedRenegotiation", "java.security.egd",
}

// IgnoredSecurity names the JVM's security flags that have no effect, without their values. Most of them tune
// or relax Java's implementation. The code for TLS stops the start for those that would refuse a peer.
func (c *Command) IgnoredSecurity() (ignored []string) {
	for name := range c.Properties() {
		if hasAnyPrefix(name, securityPrefixes...) && !hasAnyPrefix(name, handledPrefixes...) {
			name, _, _ = strings.Cut(name, ":") // A password may follow a mistyped "=".
			ignored = append(ignored, "-D"+strings.Fields(name)[0])
		}
	}
	slices.Sort(ignored)
	return ignored
}
