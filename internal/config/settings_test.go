package config

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zoocfg"
)

// declaration is one line of a keys.go: variable = kind{"key"}.
type declaration struct{ variable, kind, key string }

func declarations(t *testing.T, pkg string) (all []declaration) {
	t.Helper()
	text, err := os.ReadFile(pkg + "/keys.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(\w+) += (\w+)\{"(.+)"\}`).FindAllStringSubmatch(string(text), -1) {
		all = append(all, declaration{m[1], m[2], m[3]})
	}
	if len(all) == 0 || len(all) != strings.Count(string(text), " = ") {
		t.Fatalf(`%s/keys.go has a declaration that is not of the form Name = Type{"key"}`, pkg)
	}
	return all
}

func TestDeclaredSettingsMatchTheTables(t *testing.T) {
	used := usedSettings(readSources(t, "../.."))
	for pkg, lookups := range map[string][]func(string) *Key{
		"setting":   {unprefixedBrokerKey, func(name string) *Key { return schema.Find(zooKeeperKeys, name) }},
		"zksetting": {zoocfg.Lookup},
	} {
		for _, d := range declarations(t, pkg) {
			found := false
			for _, lookup := range lookups {
				if k := lookup(d.key); k != nil {
					if found = true; !slices.Contains(kindsOf(k, pkg), d.kind) {
						t.Errorf("%s.%s is a %s, but its row calls for %v", pkg, d.variable, d.kind, kindsOf(k, pkg))
					}
				}
			}
			if !found {
				t.Errorf("%s.%s: no table has the key %s", pkg, d.variable, d.key)
			}
			letters := strings.NewReplacer(".", "", "_", "", "-", "", "4lw", "FourLetterWord").Replace(d.key)
			if !strings.EqualFold(d.variable, letters) {
				t.Errorf("%s.%s is not named after its key %s", pkg, d.variable, d.key)
			}
			if !used[pkg+"."+d.variable] {
				t.Errorf("%s.%s is declared and never used", pkg, d.variable)
			}
		}
	}
}

// kindsOf returns the types in package pkg with which a key may be declared.
func kindsOf(k *Key, pkg string) []string {
	kind := map[Type]string{
		Boolean: "Bool", Int: "Int", Short: "Int", Long: "Long", Double: "Float", List: "List",
		Str: "String", Class: "String", Password: "String",
	}[k.Type]
	if kind != "Int" && kind != "Long" {
		return []string{kind}
	}
	for unit, suffixes := range map[string][]string{
		"Millis": {".ms", "Ms", "MS", "thresholdms"}, "Seconds": {".seconds"}, "Minutes": {".minutes"},
		"Hours": {".hours", "purgeInterval"},
	} {
		if slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(k.Name, s) }) {
			return []string{unit}
		}
	}
	if pkg == "zksetting" { // Most of ZooKeeper's times are in milliseconds, but their names do not say so.
		return []string{kind, "Millis"}
	}
	return []string{kind}
}

// usedSettings returns the set of all setting.X and zksetting.X that code names.
func usedSettings(code string) map[string]bool {
	used := map[string]bool{}
	for _, name := range regexp.MustCompile(`\b(zk)?setting\.\w+`).FindAllString(code, -1) {
		used[name] = true
	}
	return used
}
