package kerberos

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const sampleRules = `RULE:[1:$1@$0](.*@\QA.COM\E)s/@.*///L RULE:[2:$1;$2](^.*;admin$)s/(.*);admin/$1\$/
RULE:[2:$2](root)/U RULE:[1:$1](x.*)s/x/y/g RULE:[1:$1@$0](bad@.*) DEFAULT`

func TestRules(t *testing.T) {
	rules, err := ParseRules([]string{sampleRules}, "HOME")
	if err != nil {
		t.Fatal(err)
	}
	for principal, want := range map[string]string{
		"Ann@A.COM": "ann", "Ann@AxCOM": "", "Ann@A.COM.B": "", "joe/admin@B": "joe$", "joe/root@B": "ROOT", "xax@B": "yay",
		"kafka/host@HOME": "kafka", "kafka/host@B": "", "a/b/c@HOME": "", "bad@HOME": "", "plain": "plain",
	} {
		if got, err := rules.ShortName(principal); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v; want %q", principal, got, err, want)
		}
	}
	for _, text := range []string{"default", "DEFAULTS", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]([)", "RULE:[1:$1]s/a"} {
		if _, err := ParseRules([]string{text}, ""); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
}

func FuzzRules(f *testing.F) {
	f.Add(sampleRules, "a/admin@B")
	f.Fuzz(func(t *testing.T, text, principal string) {
		if rules, err := ParseRules([]string{text}, "B"); err == nil {
			if name, _ := rules.ShortName(principal); strings.ContainsAny(name, "/@") {
				t.Errorf("%q is not a simple name", name)
			}
		}
	})
}

func TestConfigFollowsIncludes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"krb5.main": "includedir " + dir + "\n[libdefaults]\ndns_canonicalize_hostname = fallback\n[realms]\nA = {\nkdc = 127.0.0.1\n}\n",
		"b.conf":    "[libdefaults]\r\ndefault_realm = B\r\ndns_lookup_kdc = false\r\n[realms]\r\nB = {\r\nkdc = 127.0.0.2\r\n}",
		"krb5.loop": "include " + filepath.Join(dir, "krb5.loop"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := loadConfig(map[string]string{ConfigProperty: filepath.Join(dir, "krb5.main")})
	if err != nil || c.defaultRealm != "B" || c.kdcsInDNS || len(c.realms.children) != 2 {
		t.Errorf("loadConfig() = %+v, %v; want the default realm B, no KDCs from DNS, and two realms", c, err)
	}
	if _, err := loadConfig(map[string]string{ConfigProperty: filepath.Join(dir, "krb5.loop")}); err == nil {
		t.Error("accepted a file that includes itself")
	}
}
