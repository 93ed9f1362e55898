package zoocfg

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/textfile"
)

// StrictKeys lists the keys of zoo.cfg that control access or durability. Passwords are read strictly too.
var StrictKeys = schema.StrictKeys{
	"4lw.commands.whitelist":                    "",
	"DigestAuthenticationProvider.digestAlg":    "",
	"DigestAuthenticationProvider.enabled":      "false",
	"IPAuthenticationProvider.usexforwardedfor": "false",
	"X509AuthenticationProvider.superUser":      "",
	"admin.forceHttps":                          "true",
	"admin.needClientAuth":                      "true",
	"admin.portUnification":                     "false",
	"admin.restore.enabled":                     "false",
	"admin.snapshot.enabled":                    "false",
	"allowSaslFailedClients":                    "false",
	"client.portUnification":                    "false",
	"enforce.auth.enabled":                      "true",
	"enforce.auth.schemes":                      "",
	"forceSync":                                 "yes",
	"kerberos.canonicalizeHostNames":            "false",
	removeHostKey:                               "false",
	removeRealmKey:                              "false",
	"letAnySaslUserDoX":                         "",
	"metricsProvider.ssl.need.client.auth":      "true",
	"portUnification":                           "false",
	"quorum.auth.enableSasl":                    "true",
	"quorum.auth.learnerRequireSasl":            "true",
	"quorum.auth.server.saslLoginContext":       "",
	"quorum.auth.serverRequireSasl":             "true",
	"reconfigEnabled":                           "false",
	"sasl.serverconfig":                         "",
	"security.auth_to_local":                    "",
	"sessionRequireClientSASLAuth":              "true",
	"skipACL":                                   "no",
	"snapshot.trust.empty":                      "false",
	"ssl.allowReverseDnsLookup":                 "false",
	"ssl.clientAuth":                            "need",
	"ssl.clientHostnameVerification":            "true",
	"ssl.hostnameVerification":                  "true",
	"ssl.quorum.allowReverseDnsLookup":          "false",
	"ssl.quorum.clientAuth":                     "need",
	"ssl.quorum.clientHostnameVerification":     "true",
	"ssl.quorum.hostnameVerification":           "true",
	"sslQuorum":                                 "true",
	"superUser":                                 "",
}

const (
	removeHostKey  = "kerberos.removeHostFromPrincipal"
	removeRealmKey = "kerberos.removeRealmFromPrincipal"
)

// CouldWeaken reports whether a setting could widen access or weaken durability. Such a setting takes effect
// only if it is written where Apache ZooKeeper reads it too.
func CouldWeaken(name, value string) bool {
	if slices.Contains([]string{"clientPort", "maxClientCnxns", "quorumListenOnAllIPs"}, name) ||
		strings.HasPrefix(name, "authProvider.") {
		return true
	}
	k := Lookup(name)
	if k == nil || !StrictKeys.Has(k) || k.Type == schema.Password && !strings.Contains(name, ".super") {
		return false
	}
	_, restrictive := StrictKeys.MostRestrictive(k, value)
	return !restrictive
}

// readStrictKey returns the value of a strict key, from the file or from a -D flag.
func (l *loader) readStrictKey(k *schema.Key, name string) (value, warning string, err error) {
	p, inFile := l.entries[name]
	if !inFile {
		p = textfile.Property{Value: l.values[name]}
	}
	value, warning, err = StrictKeys.Read(k, p)
	cleaned, _ := k.Clean(p.Value)
	switch {
	case err != nil:
	case k.Type == schema.Boolean && !isParsedFromFile(name) && strings.EqualFold(cleaned, "false"):
		value = "false" // Java reads it as false too, with or without quotes or a comment.
	case name != removeHostKey && name != removeRealmKey:
	case value != "true" && strings.EqualFold(value, "true"):
		value, warning = "false", name+` must be "true" in lower case; using "false", as Apache ZooKeeper does`
	}
	return value, warning, err
}

// checkFlagSpelling rejects a -D flag for a strict key if Java would get its quotes or padding as part of the
// value. Apache's scripts split their variables at white space, and a shell removes no quotes from a
// variable's value. A flag that contains a space can only be meant for JAVA_TOOL_OPTIONS, where quotes do
// group words.
func checkFlagSpelling(flags, flag, name string) error {
	property, value, _ := strings.Cut(flag, "=")
	k := Lookup(name)
	if k == nil || !StrictKeys.Has(k) {
		return nil
	}
	_, restrictive := StrictKeys.MostRestrictive(k, value)
	quoted := len(strings.Fields(flag)) == 1 && !slices.Contains(strings.FieldsFunc(flags, isShellSpace), flag)
	if !restrictive && (quoted || value != schema.Trim(value)) {
		return fmt.Errorf("%s controls access, and Apache's scripts would pass its quotes or padding to Java as part of the value; remove them", property)
	}
	return nil
}

func isShellSpace(r rune) bool { return r == ' ' || r == '\t' || r == '\n' }
