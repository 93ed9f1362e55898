// Package strimzi reads the oauth.* options of Strimzi's callback handlers (strimzi-kafka-oauth 0.18), and
// configures the validator and the token sources of the package oauth with them.
//
// Every option is in one table. One that is not in it is an error, because it may restrict access. No error
// quotes an option's value.
package strimzi

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The Java classes that this package stands in for.
const (
	ValidatorHandler = "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler"
	PlainHandler     = "io.strimzi.kafka.oauth.server.plain.JaasServerOauthOverPlainValidatorCallbackHandler"
	LoginHandler     = "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler"
	PrincipalBuilder = "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder"
)

const extensionPrefix = "oauth.sasl.extension."

// kind says which values an option takes.
type kind int

const (
	harmless kind = iota // any; the option has no effect in Kalda, and does not decide who gets in
	text
	nonEmpty
	boolean
	integer
)

var table = map[string]struct {
	kind         kind
	defaultValue string
}{
	// Where a server gets keys or claims.
	"oauth.jwks.endpoint.uri":              {text, ""},
	"oauth.jwks.refresh.seconds":           {integer, "300"},
	"oauth.jwks.refresh.min.pause.seconds": {integer, "1"},
	"oauth.jwks.expiry.seconds":            {integer, "360"},
	"oauth.jwks.ignore.key.use":            {boolean, "false"},
	"oauth.fail.fast":                      {boolean, "true"},
	"oauth.introspection.endpoint.uri":     {text, ""},
	"oauth.introspection.token.param.name": {text, ""},
	"oauth.userinfo.endpoint.uri":          {text, ""},
	"oauth.server.bearer.token":            {text, ""},
	"oauth.server.bearer.token.location":   {text, ""},
	"oauth.access.token.is.jwt":            {boolean, "true"},
	"oauth.tokens.not.jwt":                 {boolean, "false"},

	// Which tokens it accepts.
	"oauth.valid.issuer.uri":           {nonEmpty, ""},
	"oauth.check.issuer":               {boolean, "true"},
	"oauth.check.audience":             {boolean, "false"},
	"oauth.check.access.token.type":    {boolean, "true"},
	"oauth.validation.skip.type.check": {boolean, "false"},
	"oauth.valid.token.type":           {nonEmpty, ""},
	"oauth.custom.claim.check":         {nonEmpty, ""},

	// Whose they are.
	"oauth.username.claim":                     {text, ""},
	"oauth.username.prefix":                    {text, ""},
	"oauth.fallback.username.claim":            {text, ""},
	"oauth.fallback.username.prefix":           {text, ""},
	"oauth.force.jsonpath.username.extraction": {boolean, "false"},

	// How a client gets a token.
	"oauth.token.endpoint.uri":            {text, ""},
	"oauth.client.id":                     {text, ""},
	"oauth.client.secret":                 {text, ""},
	"oauth.client.credentials.grant.type": {nonEmpty, "client_credentials"},
	"oauth.client.assertion":              {text, ""},
	"oauth.client.assertion.location":     {text, ""},
	"oauth.client.assertion.type":         {nonEmpty, "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
	"oauth.access.token":                  {text, ""},
	"oauth.access.token.location":         {text, ""},
	"oauth.refresh.token":                 {text, ""},
	"oauth.refresh.token.location":        {text, ""},
	"oauth.password.grant.username":       {text, ""},
	"oauth.password.grant.password":       {text, ""},
	"oauth.scope":                         {text, ""},
	"oauth.audience":                      {text, ""},
	"oauth.max.token.expiry.seconds":      {integer, "-1"},

	// Connections to the provider.
	"oauth.ssl.truststore.location":               {nonEmpty, ""},
	"oauth.ssl.truststore.certificates":           {nonEmpty, ""},
	"oauth.ssl.truststore.password":               {text, ""},
	"oauth.ssl.truststore.type":                   {text, ""},
	"oauth.ssl.endpoint.identification.algorithm": {text, "HTTPS"},
	"oauth.connect.timeout.seconds":               {integer, "60"},
	"oauth.read.timeout.seconds":                  {integer, "60"},
	"oauth.http.retries":                          {integer, "0"},
	"oauth.http.retry.pause.millis":               {integer, "0"},
	"oauth.include.accept.header":                 {boolean, "true"},

	// Only a custom authorizer reads groups, and such a class stops the start.
	"oauth.groups.claim":                          {harmless, ""},
	"oauth.groups.claim.delimiter":                {harmless, ""},
	"oauth.config.id":                             {harmless, ""},
	"oauth.enable.metrics":                        {harmless, ""},
	"oauth.ssl.secure.random.implementation":      {harmless, ""},
	"oauth.crypto.provider.bouncycastle":          {harmless, ""},
	"oauth.crypto.provider.bouncycastle.position": {harmless, ""},
}

var booleans = map[string]bool{
	"true": true, "yes": true, "y": true, "1": true, "false": false, "no": false, "n": false, "0": false,
}

// Sources are the places where options are set. As in Strimzi, a system property overrides an environment
// variable, and both override the JAAS entry.
type Sources struct {
	Properties, Environment, JAAS map[string]string
}

func variableFor(option string) string { return strings.ToUpper(strings.ReplaceAll(option, ".", "_")) }

func (s Sources) lookup(option string) (value string, found bool) {
	value, found = s.Properties[option]
	if !found {
		value, found = s.Environment[variableFor(option)]
	}
	if !found {
		value, found = s.Environment[option]
	}
	if !found {
		value, found = s.JAAS[option]
	}
	return value, found
}

// Options are those of one handler.
type Options struct {
	values map[string]string
	host   Host
}

// ReadOptions collects the options, and checks each by itself.
func ReadOptions(sources Sources, host Host) (*Options, error) {
	if err := sources.checkNames(); err != nil {
		return nil, err
	}
	o := &Options{values: map[string]string{}, host: host}
	for _, name := range slices.Sorted(maps.Keys(table)) {
		value, found := sources.lookup(name)
		if !found {
			continue
		}
		if rule := table[name].kind.violatedRule(value); rule != "" {
			return nil, fmt.Errorf("%s (or the variable %s) must %s", name, variableFor(name), rule)
		}
		o.values[name] = value
	}
	for name := range sources.JAAS {
		if strings.HasPrefix(name, extensionPrefix) {
			o.values[name], _ = sources.lookup(name)
		}
	}
	o.warnOfUnreadVariables(sources.Environment, host.Log)
	return o, nil
}

func (s Sources) checkNames() error {
	for _, source := range []map[string]string{s.JAAS, s.Properties, s.Environment} {
		for _, name := range slices.Sorted(maps.Keys(source)) {
			_, known := table[name]
			known = known || strings.HasPrefix(name, extensionPrefix)
			if !known && strings.HasPrefix(strings.ToLower(strings.TrimSpace(name)), "oauth.") {
				return fmt.Errorf("the option %q is unknown, and may be meant to restrict access; correct or remove it",
					withoutValue(name))
			}
		}
	}
	return nil
}

// withoutValue shortens an unknown name that begins with a known one. Its rest may be a secret.
func withoutValue(name string) string {
	for end := len(name) - 1; end > 0; end-- {
		if _, known := table[name[:end]]; known {
			return name[:end] + "..."
		}
	}
	return name
}

// warnOfUnreadVariables does not fail, because other software sets such names too. Kubernetes, for one, sets
// OAUTH_SERVICE_HOST if a service is called oauth.
func (o *Options) warnOfUnreadVariables(environment map[string]string, log *slog.Logger) {
	unread := maps.Clone(environment)
	maps.DeleteFunc(unread, func(name, _ string) bool { return !strings.HasPrefix(name, "OAUTH_") })
	for option := range o.values {
		delete(unread, variableFor(option))
	}
	if len(unread) > 0 {
		log.Warn("these environment variables are not options of Strimzi's handlers, and have no effect",
			"variables", slices.Sorted(maps.Keys(unread)))
	}
}

func (k kind) violatedRule(value string) string {
	_, isBoolean := booleans[strings.ToLower(value)]
	_, notInteger := strconv.ParseInt(value, 10, 32)
	switch {
	case k == nonEmpty && trim(value) == "":
		return "not be empty"
	case k == boolean && !isBoolean:
		return "be true or false"
	case k == integer && notInteger != nil:
		return "be a whole number"
	}
	return ""
}

// trim is Java's String.trim.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }

func (o *Options) has(name string) bool {
	if _, known := table[name]; !known {
		panic("the table lacks " + name)
	}
	_, found := o.values[name]
	return found
}

func (o *Options) text(name string) string {
	if o.has(name) {
		return o.values[name]
	}
	return table[name].defaultValue
}

func (o *Options) flag(name string) bool { return booleans[strings.ToLower(o.text(name))] }

func (o *Options) number(name string) int {
	n, _ := strconv.Atoi(o.text(name))
	return n
}

func (o *Options) seconds(name string) time.Duration {
	return time.Duration(o.number(name)) * time.Second
}

// needs fails if an option is set without another.
func (o *Options) needs(name, other string) error {
	if o.has(name) && !o.has(other) {
		return fmt.Errorf("%s needs %s", name, other)
	}
	return nil
}

// excludes fails if both options are set.
func (o *Options) excludes(name, other string) error {
	if o.has(name) && o.has(other) {
		return fmt.Errorf("set only one of %s and %s", name, other)
	}
	return nil
}
