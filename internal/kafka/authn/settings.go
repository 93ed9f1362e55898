package authn

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/sasl"
	"github.com/kalda/kalda/internal/security/strimzi"
)

const (
	kafkaSecurity = "org.apache.kafka.common.security."
	oauthPackage  = kafkaSecurity + "oauthbearer."

	jaasFileProperty = "java.security.auth.login.config"
)

// settings are those of a listener or a tool.
type settings struct {
	config.Scope
	listener   string            // empty for a tool
	properties map[string]string // Java's system properties
	log        *slog.Logger
}

func (s settings) onMechanism(name string) settings {
	s.Scope = s.OnMechanism(name)
	return s
}

// oneOf fails unless a key is empty or has one of the values that Kalda can honour.
func (s settings) oneOf(key setting.String, supported ...string) error {
	value := s.String(key)
	matches := func(v string) bool { return strings.EqualFold(v, value) }
	if value == "" || slices.ContainsFunc(supported, matches) {
		return nil
	}
	advice := "remove the key"
	if len(supported) > 0 {
		advice = "the supported values are " + strings.Join(supported, ", ")
	}
	if config.BrokerKey(key.Name()).Type == config.Class {
		advice = "Kalda cannot load Java classes; " + advice
	}
	return fmt.Errorf("%s=%s is not supported: %s", s.PrefixedKey(key), value, advice)
}

// builtIn are Apache's classes for one mechanism.
type builtIn struct {
	module                                                string
	serverHandlers, clientHandlers, loginHandlers, logins []string
}

func builtInFor(mechanism string) (builtIn, error) {
	b := builtIn{
		clientHandlers: []string{kafkaSecurity + "authenticator.SaslClientCallbackHandler"},
		loginHandlers:  []string{kafkaSecurity + "authenticator.AbstractLogin$DefaultLoginCallbackHandler"},
		logins:         []string{kafkaSecurity + "authenticator.DefaultLogin"},
	}
	switch mechanism {
	case sasl.Plain:
		b.module = kafkaSecurity + "plain.PlainLoginModule"
		b.serverHandlers = []string{
			kafkaSecurity + "plain.internals.PlainServerCallbackHandler", strimzi.PlainHandler,
		}
	case sasl.ScramSHA256, sasl.ScramSHA512:
		b.module = kafkaSecurity + "scram.ScramLoginModule"
		b.serverHandlers = []string{kafkaSecurity + "scram.internals.ScramServerCallbackHandler"}
	case sasl.GSSAPI:
		b.module = "com.sun.security.auth.module.Krb5LoginModule"
		b.serverHandlers = []string{kafkaSecurity + "authenticator.SaslServerCallbackHandler"}
		b.clientHandlers = []string{kafkaSecurity + "kerberos.KerberosClientCallbackHandler"}
		b.logins = []string{kafkaSecurity + "kerberos.KerberosLogin"}
	case sasl.OAuthBearer:
		b.module = oauthPackage + "OAuthBearerLoginModule"
		b.serverHandlers = append(oauthHandlers("Validator"), strimzi.ValidatorHandler)
		b.loginHandlers = append(oauthHandlers("Login"), strimzi.LoginHandler)
		b.clientHandlers = []string{oauthPackage + "internals.OAuthBearerSaslClientCallbackHandler"}
		b.logins = []string{oauthPackage + "internals.OAuthBearerRefreshingLogin"}
	default:
		return b, fmt.Errorf("the SASL mechanism %q is not supported: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI", mechanism)
	}
	return b, nil
}

func oauthHandlers(role string) []string {
	return []string{
		oauthPackage + "OAuthBearer" + role + "CallbackHandler",
		oauthPackage + "secured.OAuthBearer" + role + "CallbackHandler", // its name in Kafka 3.1 to 3.3
		oauthPackage + "internals.unsecured.OAuthBearerUnsecured" + role + "CallbackHandler",
	}
}

// inlineJAASKey returns the key of a mechanism's JAAS entry. A server ignores it without both prefixes.
func (s settings) inlineJAASKey(mechanism string) string {
	if s.listener == "" {
		return setting.SASLJAASConfig.Name()
	}
	return strings.ToLower("listener.name."+s.listener+"."+mechanism+".") + setting.SASLJAASConfig.Name()
}

func (s settings) hasInlineJAAS(mechanism string) bool {
	return s.String(setting.SASLJAASConfig) != "" &&
		s.PrefixedKey(setting.SASLJAASConfig) == s.inlineJAASKey(mechanism)
}

// loginModules returns the JAAS entry of a mechanism, in Apache's order: sasl.jaas.config, the listener's
// section of the JAAS file, the general section.
func (s settings) loginModules(mechanism string) ([]jaas.Module, error) {
	key, sections := s.inlineJAASKey(mechanism), []string{"KafkaClient"}
	if listener := strings.ToLower(s.listener); listener != "" {
		sections = []string{listener + ".KafkaServer", "KafkaServer"}
	}
	if s.hasInlineJAAS(mechanism) {
		modules, err := jaas.ParseInline(s.String(setting.SASLJAASConfig))
		if err := cmp.Or(s.Unresolved(setting.SASLJAASConfig), err); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		return modules, s.checkAllowedModules(key, modules)
	}
	file, err := jaas.FromProperties(s.properties)
	if err != nil {
		return nil, err
	}
	for _, section := range sections {
		if modules := file[section]; len(modules) > 0 {
			return modules, s.checkAllowedModules(s.properties[jaasFileProperty]+": "+section, modules)
		}
	}
	return nil, fmt.Errorf("could not find a '%s' entry in the JAAS configuration: set %s, or name a file that has the entry with -D%s in KAFKA_OPTS", strings.Join(sections, "' or '"), key, jaasFileProperty)
}

// hideProvided replaces an error of a mechanism if it may quote what a config provider read for a client.
func (s settings) hideProvided(err error) error {
	if !s.IsProvidedDynamically(setting.SASLJAASConfig) {
		return err
	}
	return cmp.Or(s.Unresolved(setting.SASLJAASConfig), fmt.Errorf("%s does not load; the reason is not shown because it may quote a config provider's secret. Put the setting in a file and run kalda doctor to see it", s.PrefixedKey(setting.SASLJAASConfig)))
}

func checkModules(where string, modules []jaas.Module) error {
	if len(modules) == 0 {
		return fmt.Errorf("%s has no login module", where)
	}
	for _, m := range modules {
		if !slices.ContainsFunc([]string{sasl.Plain, sasl.ScramSHA256, sasl.OAuthBearer, sasl.GSSAPI},
			func(mechanism string) bool { return isModuleOf(mechanism, m) }) {
			return fmt.Errorf("%s: the login module %s is not supported: Kalda cannot load Java classes",
				where, m.ClassName())
		}
	}
	return nil
}

func isModuleOf(mechanism string, m jaas.Module) bool {
	b, _ := builtInFor(mechanism)
	return b.module == m.Class
}

// loginModule returns the mechanism's own module of its JAAS entry. PLAIN and SCRAM take each other's, as
// they do in Java.
func (s settings) loginModule(mechanism string) (jaas.Module, error) {
	modules, err := s.loginModules(mechanism)
	if err != nil {
		return jaas.Module{}, err
	}
	if warning := modules[0].Warning; warning != "" {
		s.log.Warn(warning, "mechanism", mechanism)
	}
	if i := slices.IndexFunc(modules, func(m jaas.Module) bool { return isModuleOf(mechanism, m) }); i >= 0 {
		return modules[i], nil
	}
	if b, _ := builtInFor(mechanism); mechanism == sasl.GSSAPI || mechanism == sasl.OAuthBearer {
		return jaas.Module{}, fmt.Errorf("the JAAS entry has no %s; to use another mechanism, name it in the sasl.mechanism settings, whose default is GSSAPI", b.module)
	}
	return modules[0], nil
}
