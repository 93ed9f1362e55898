// Package kerberos implements the SASL mechanism GSSAPI (RFC 4752) for servers and clients, configured by a
// JAAS Krb5LoginModule, and the rules that map principals to user names.
//
// gokrb5 supplies the messages and all cryptography. Only authentication is negotiated, as in Kafka and
// ZooKeeper: TLS protects the data. Session keys must be AES keys (RFC 4121).
package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/secretfile"
)

const (
	// LoginModule is the JAAS class that selects Kerberos.
	LoginModule = "com.sun.security.auth.module.Krb5LoginModule"
	// ConfigProperty is the Java system property that names krb5.conf.
	ConfigProperty = "java.security.krb5.conf"

	maxIncludeDepth = 4
)

// recoverMalformed turns a panic into an error. gokrb5 slices its input without checking the lengths.
func recoverMalformed(err *error, what string) {
	if recover() != nil {
		*err = fmt.Errorf("%s is malformed", what)
	}
}

// loadConfig reads krb5.conf from path, KRB5_CONFIG or /etc. Only the last may be missing.
func loadConfig(path string) (c *config.Config, err error) {
	if path = cmp.Or(path, os.Getenv("KRB5_CONFIG")); path == "" {
		path = "/etc/krb5.conf"
		if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
			return config.New(), nil
		}
	}
	defer recoverMalformed(&err, path)
	sections := configSections{}
	if err := sections.read(path, 0); err != nil {
		return nil, fmt.Errorf("krb5.conf: %w", err)
	}
	// Java and MIT Kerberos look for KDCs in DNS unless told otherwise; gokrb5 does not.
	lines := append([]string{"[libdefaults]", "dns_lookup_kdc = true"}, sections["[libdefaults]"]...)
	for _, name := range []string{"[realms]", "[domain_realm]"} {
		lines = append(append(lines, name), sections[name]...)
	}
	c, err = config.NewFromString(strings.Join(lines, "\n"))
	if _, harmless := errors.AsType[config.UnsupportedDirective](err); err != nil && !harmless {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// configSections holds the lines of each section, merged over included files, which gokrb5 does not follow.
type configSections map[string][]string

var includedName = lazyRegexp(`^([\w-]+|[^.].*\.conf)$`)

func (s configSections) read(path string, depth int) error {
	if depth > maxIncludeDepth {
		return fmt.Errorf("%s: includes are nested more than %d deep", path, maxIncludeDepth)
	}
	text, err := secretfile.ReadText(path)
	if err != nil {
		return err
	}
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		directive, argument, _ := strings.Cut(line, " ")
		switch {
		case directive == "include":
			err = s.read(strings.TrimSpace(argument), depth+1)
		case directive == "includedir":
			err = s.readDir(strings.TrimSpace(argument), depth+1)
		case strings.HasPrefix(line, "["):
			section = directive
		case strings.HasPrefix(line, "dns_canonicalize_hostname"): // unused, and gokrb5 rejects "fallback"
		default:
			s[section] = append(s[section], line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s configSections) readDir(dir string, depth int) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if err == nil && !e.IsDir() && includedName().MatchString(e.Name()) {
			err = s.read(filepath.Join(dir, e.Name()), depth)
		}
	}
	return err
}

// login is what a Krb5LoginModule says about one's own identity.
type login struct {
	config    *config.Config
	principal string // with its realm; empty if not configured, "*" for any in the keytab
	keytab    string // empty without useKeyTab
}

func newLogin(m jaas.Module, configPath string) (l login, err error) {
	if m.Class != LoginModule {
		return l, fmt.Errorf("login module %s is not supported for GSSAPI; use %s", m.Class, LoginModule)
	}
	if l.config, err = loadConfig(configPath); err != nil {
		return l, err
	}
	defaults := &l.config.LibDefaults
	l.principal = m.Options["principal"]
	if l.principal != "" && l.principal != "*" && !strings.Contains(l.principal, "@") {
		if defaults.DefaultRealm == "" {
			return l, fmt.Errorf("principal %s has no realm, and krb5.conf has no default_realm", l.principal)
		}
		l.principal += "@" + defaults.DefaultRealm
	}
	if !m.Bool("useKeyTab") {
		return l, nil
	}
	if l.principal == "" {
		return l, errors.New("Krb5LoginModule has useKeyTab=true but no principal")
	}
	l.keytab = trimFileScheme(cmp.Or(m.Options["keyTab"], defaults.DefaultKeytabName))
	_, err = l.loadKeytab()
	return l, err
}

func trimFileScheme(path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, "FILE:"), "file:")
}

// loadKeytab reads the keytab anew for each use, so that keys can be rotated without a restart.
func (l *login) loadKeytab() (kt *keytab.Keytab, err error) {
	defer recoverMalformed(&err, "keytab "+l.keytab)
	data, err := secretfile.Read(l.keytab)
	if err != nil {
		return nil, fmt.Errorf("keytab: %w", err)
	}
	kt = keytab.New()
	if kt.Unmarshal(data) != nil { // its errors quote the keys
		return nil, fmt.Errorf("keytab %s is malformed", l.keytab)
	}
	for i := range kt.Entries {
		if l.principal == "*" || kt.Entries[i].Principal.String() == l.principal {
			return kt, nil
		}
	}
	return nil, fmt.Errorf("keytab %s has no key for %s", l.keytab, l.principal)
}
