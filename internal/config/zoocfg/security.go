package zoocfg

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/textfile"
)

const providerPackage = "org.apache.zookeeper.server.auth."

// providerSchemes maps the classes that authProvider.N may name to their schemes.
var providerSchemes = map[string]string{
	providerPackage + "DigestAuthenticationProvider":   "digest",
	providerPackage + "EnsembleAuthenticationProvider": "ensemble",
	providerPackage + "IPAuthenticationProvider":       "ip",
	providerPackage + "SASLAuthenticationProvider":     "sasl",
	providerPackage + "X509AuthenticationProvider":     "x509",
}

// HasScheme reports whether an authentication scheme is enabled.
func (z *Config) HasScheme(scheme string) bool {
	switch {
	case scheme == "digest":
		return z.Bool(zksetting.DigestAuthenticationProviderEnabled)
	case scheme == "ip", scheme == "x509" && z.ServesClientTLS():
		return true
	}
	provides := func(class string) bool { return providerSchemes[class] == scheme }
	return slices.ContainsFunc(z.Indexed("authProvider"), provides)
}

// RequiredSchemes returns the schemes of which every client must use one, or nil.
func (z *Config) RequiredSchemes() []string {
	switch {
	case z.Bool(zksetting.SessionRequireClientSASLAuth):
		return []string{"sasl"}
	case z.Bool(zksetting.EnforceAuthEnabled):
		return z.List(zksetting.EnforceAuthSchemes)
	}
	return nil
}

// ServesClientTLS reports whether a client port accepts TLS.
func (z *Config) ServesClientTLS() bool {
	return z.SecureAddr != "" || z.Bool(zksetting.ClientPortUnification)
}

// ServesPrometheus reports whether metrics are served over HTTP or HTTPS.
func (z *Config) ServesPrometheus() bool {
	return strings.HasSuffix(z.Text(zksetting.MetricsProviderClassName), "PrometheusMetricsProvider")
}

// enablesProtection reports whether a key turns on a protection, so that an invalid value must be an error.
// Java reads "yes" as false, and would start without the protection that the operator meant to enable.
func enablesProtection(name string) bool {
	return strings.HasPrefix(name, "ssl.") || slices.Contains([]string{
		"enforce.auth.enabled", "sessionRequireClientSASLAuth", "admin.forceHttps", "admin.needClientAuth",
		"audit.enable",
	}, name)
}

// checkJavaSecurity refuses settings that only a JVM can honour.
func (l *loader) checkJavaSecurity() {
	for _, key := range l.keysInFileOrder() {
		if class := l.values[key]; strings.HasPrefix(key, "authProvider.") && providerSchemes[class] == "" {
			l.fail(key, "%s: Kalda cannot load the Java class %s", key, class)
		}
	}
	if scheme := l.Text(zksetting.SSLAuthProvider); scheme != "x509" {
		l.fail("ssl.authProvider", "ssl.authProvider: %q is not supported, only x509", scheme)
	}
	class := l.Text(zksetting.AuditImplClass)
	if l.Bool(zksetting.AuditEnable) && class != "" && !strings.HasPrefix(class, "org.apache.zookeeper.audit.") {
		l.fail("audit.impl.class", "audit.impl.class: Kalda cannot load the Java class %s", class)
	}
	if flag := "com.sun.net.ssl.checkRevocation"; strings.EqualFold(l.Properties[flag], "true") {
		l.fail("", "-D%s: Kalda cannot check certificates for revocation", flag)
	}
}

func enableSchemeAdvice(scheme string) string {
	if scheme == "digest" {
		return "set DigestAuthenticationProvider.enabled=true"
	}
	for class, provided := range providerSchemes {
		if provided != scheme {
			continue
		}
		advice := "set authProvider." + scheme + "=" + class
		if scheme == "sasl" {
			advice += " and give -Djava.security.auth.login.config a file with a Server section"
		}
		return advice
	}
	return "enforce.auth.schemes may name digest, ip, sasl and x509"
}

// checkAuthentication refuses requirements that cannot be met.
func (l *loader) checkAuthentication() {
	key := zksetting.EnforceAuthEnabled
	if l.Bool(zksetting.SessionRequireClientSASLAuth) {
		key = zksetting.SessionRequireClientSASLAuth
	}
	if l.Bool(key) && len(l.RequiredSchemes()) == 0 {
		l.fail(key.Name(), "%s needs enforce.auth.schemes", key)
	}
	for _, scheme := range l.RequiredSchemes() {
		if !l.HasScheme(scheme) {
			l.fail(key.Name(), "%s: the scheme %s is not available; %s", key, scheme, enableSchemeAdvice(scheme))
		}
	}
	for _, pair := range [][2]zksetting.Bool{
		{zksetting.QuorumAuthServerRequireSASL, zksetting.QuorumAuthLearnerRequireSASL},
		{zksetting.QuorumAuthLearnerRequireSASL, zksetting.QuorumAuthEnableSASL},
	} {
		if l.Bool(pair[0]) && !l.Bool(pair[1]) && !l.Standalone {
			l.fail(pair[0].Name(), "%s needs %s=true", pair[0], pair[1])
		}
	}
	// Many guides recommend this key, but no release of Apache ZooKeeper has it.
	if key := "requireClientAuthScheme"; l.IsSet(zksetting.Key(key)) && len(l.RequiredSchemes()) == 0 {
		l.warn(key, "%s does not restrict access, neither in Kalda nor in Apache ZooKeeper; set enforce.auth.enabled", key)
	}
	https := l.Bool(zksetting.AdminForceHTTPS) || l.Bool(zksetting.AdminPortUnification)
	if key := zksetting.AdminNeedClientAuth; l.Bool(key) && l.Bool(zksetting.AdminEnableServer) && !https {
		l.warn(key.Name(), "%s needs admin.forceHttps, so the AdminServer is not started", key)
		l.values["admin.enableServer"] = "false"
	}
	plainHTTP := l.Bool(zksetting.AdminEnableServer) && !l.Bool(zksetting.AdminForceHTTPS)
	if key := zksetting.AdminNeedClientAuth; l.Bool(key) && plainHTTP {
		l.warn(key.Name(), "%s does not restrict access while plain HTTP is accepted too; set admin.forceHttps", key)
	}
}

// isPublic reports whether a key's value may be shown.
func isPublic(name string) bool {
	k := secretFilter().Lookup(name)
	return k != nil && k.Type != schema.Password && !strings.HasSuffix(name, ".passwordPath")
}

// Redact returns the text of a zoo.cfg without its secrets, including those that are commented out.
func Redact(file []byte) string {
	text, _ := textfile.Decode(file)
	var b strings.Builder
	hiding, replacements := false, hiddenEntries(file)
	for i, line := range slices.Collect(strings.Lines(text)) {
		line = printable.RedactURLs(line)
		start, secret := schema.CutAfterSecretName(line)
		replacement, hidden := replacements[i+1]
		switch {
		case hiding:
		case hidden:
			b.WriteString(replacement + schema.Hidden + "\n")
		case schema.HideSecret(line) != line || schema.IsKeyMaterial(line):
			b.WriteString(schema.Hidden + "\n")
		case secret:
			b.WriteString(start + "=" + schema.Hidden + "\n")
		default:
			b.WriteString(line)
			continue
		}
		hiding = strings.HasSuffix(line, "\\\n")
	}
	return b.String()
}

// hiddenEntries returns, by line number, the part that may be shown of each entry that cannot be shown in
// full.
func hiddenEntries(file []byte) map[int]string {
	all, _ := textfile.ParseProperties(file)
	kept, _ := secretFilter().Apply("", all)
	shown, written := map[int]string{}, map[int]string{}
	for _, p := range all {
		shown[p.Line], written[p.Line] = "", p.Value
	}
	for _, p := range kept {
		shown[p.Line] = p.Key + "="
		if isPublic(p.Key) && printable.RedactURLs(p.Value) == written[p.Line] {
			delete(shown, p.Line)
		}
	}
	return shown
}

func secretFilter() schema.SecretFilter {
	return schema.SecretFilter{
		Lookup: func(name string) *schema.Key {
			name = canonicalName(name)
			if isMemberKey(name) || strings.HasPrefix(name, "authProvider.") {
				return &schema.Key{Name: name, Type: schema.Str}
			}
			return Lookup(name)
		},
		Suggest: func(name string) string { return schema.Nearest(canonicalName(name), tables[:]) },
	}
}
