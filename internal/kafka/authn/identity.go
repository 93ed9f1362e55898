package authn

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/sasl"
)

// PredictOwnUser predicts the user name that this node gets when it dials a listener that is configured like
// its own, and fails if that listener would reject its password. The name is empty if the settings do not
// determine it, as with Kerberos and OAuth. listener is one of those that Client takes.
func (n *Node) PredictOwnUser(listener string) (string, error) {
	l := n.find(listener)
	s, state := n.settings(l, n.cfg.Server.Scope), l.state.Load()
	switch {
	case usesSASL(l.protocol):
		mechanism := s.String(l.mechanismKey)
		return s.onMechanism(mechanism).passwordUser(mechanism, l.bound)
	case state.tls == nil:
		return principal.Anonymous().Name, nil
	case !l.bound:
		return "", nil
	case TLSOptions(s.Scope, l.protocol, nil).ClientAuth == certs.ClientAuthNone:
		return principal.Anonymous().Name, nil
	}
	return state.server.CertificateUser(state.tls.Leaf())
}

func (s settings) passwordUser(mechanism string, bound bool) (string, error) {
	if mechanism != sasl.Plain && !strings.HasPrefix(mechanism, "SCRAM") || s.hasStrimziValidator() {
		return "", nil
	}
	module, err := s.loginModule(mechanism)
	if err != nil || module.Bool("tokenauth") {
		return "", err
	}
	user, password := module.Options["username"], module.Options["password"]
	if user == "" || password == "" {
		return "", errNoPassword
	}
	modules, err := s.loginModules(mechanism)
	if err == nil && bound && mechanism == sasl.Plain && !plainUsers(modules).Match(user, password) {
		err = fmt.Errorf("the JAAS entry needs a PlainLoginModule whose user_%s is the node's password", user)
	}
	return user, err
}
