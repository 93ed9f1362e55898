package kubernetes

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// addNodeSuperUser adds the user of the nodes' certificate to super.users. All pods share that certificate.
func addNodeSuperUser(settings map[string]string) error {
	client := clientSettings(settings)
	store := certs.Store{
		Type: "PEM", Path: client["ssl.keystore.location"], KeyPassword: client["ssl.key.password"],
	}
	pairs, err := store.KeyPairs()
	if err != nil {
		return fmt.Errorf("read the nodes' certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(pairs[0].Certificate[0])
	if err != nil {
		return fmt.Errorf("read the nodes' certificate: %w", err)
	}
	users := strings.FieldsFunc(settings["super.users"], func(r rune) bool { return r == ';' })
	for _, prefix := range []string{"listener.name.internal.", "listener.name.controller."} {
		const key = "ssl.principal.mapping.rules"
		rules, err := authn.ParseMappingRules(cmp.Or(settings[prefix+key], settings[key], "DEFAULT"))
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		user, err := rules.User(tlsinfo.SubjectName(leaf))
		if err != nil {
			return err
		}
		if user == "" || strings.Contains(user, ";") {
			return fmt.Errorf("the nodes' certificate names the user %q, but ACLs need a name without ';', such as CN=kafka", user)
		}
		if !slices.Contains(users, "User:"+user) {
			users = append(users, "User:"+user)
		}
	}
	settings["super.users"] = strings.Join(users, ";")
	return nil
}
