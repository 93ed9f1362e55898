package kerberos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func parseProfile(t testing.TB, text string) *profile {
	parser := profileParser{root: newProfile()}
	for line := range strings.Lines(text) {
		must(t, parser.parseLine(strings.TrimSpace(line)))
	}
	return parser.root
}

const sampleProfile = `# a comment
[LibDefaults]
  default_realm = "A.TEST"
  default_realm = IGNORED.TEST
  default_tkt_enctypes = AES128-CTS,camellia256-cts, rc4-hmac aes256-sha2
  ticket_lifetime = 1d 2h
  dns_canonicalize_hostname = fallback
  dns_lookup_kdc = no ; a comment
  allow_weak_crypto = true # Java does not read this as true
  clockskew = 120
  kdc_timeout = 3s
  A.TEST = {
    pkinit_anchors = FILE:/ca.pem
  }
[realms]
  A.TEST =
  {
    kdc = one two:89 # a comment
    auth_to_local = RULE:[2:$1](^a{2}$)s/a/b/
    auth_to_local_names = {
      kdc = nobody
    }
    kdc = [::1]
  }
  A.TEST = {
    kdc = ignored
  }
[domain_realm]
  .a.test = A.TEST
  b.test = B.TEST
[libdefaults]
  udp_preference_limit = 1
`

func TestConfigIsReadAsJavaReadsIt(t *testing.T) {
	c := newConfig(parseProfile(t, sampleProfile))
	kdcs, err := c.findKDCs("A.TEST")
	must(t, err)
	_, unknown := c.findKDCs("B.TEST")
	got := fmt.Sprintln(c.defaultRealm, c.loginTypes, c.serviceTypes, c.clockSkew, c.kdcTimeout, c.udpPreferenceLimit,
		kdcs, c.realmOf("x.y.a.test"), c.realmOf("x.b.test"), c.realmOf("a.test") == "", unknown)
	const want = "A.TEST [17 23 20] [18 17 20 19] 2m0s 3s 1 [one:88 two:89 [::1]:88] A.TEST B.TEST true " +
		"krb5.conf names no KDC for realm B.TEST\n"
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestConfigErrorsNameTheLineAndQuoteNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "krb5.conf")
	for text, want := range map[string]string{
		"[realms]\nhunter2":                    "krb5.conf:2: a = is missing",
		"[hunter2":                             "krb5.conf:1: a ] is missing",
		"[realms]\n}":                          "krb5.conf:2: a } has no matching {",
		"[realms]\nA = {\n[next]":              "krb5.conf:3: a } is missing",
		"[realms]\nA = {":                      "a } is missing at the end",
		"include " + path:                      "include itself",
		"[realms]\n" + strings.Repeat("{", 99): "nested",
	} {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := loadConfig(map[string]string{ConfigProperty: path})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzProfile(f *testing.F) {
	f.Add(sampleProfile)
	f.Fuzz(func(_ *testing.T, text string) {
		parser := profileParser{root: newProfile()}
		for line := range strings.Lines(text) {
			_ = parser.parseLine(strings.TrimSpace(line))
		}
		c := newConfig(parser.root)
		c.realmPath(c.defaultRealm, c.realmOf(c.defaultKeytab))
	})
}
