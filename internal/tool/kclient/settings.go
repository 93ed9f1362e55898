package kclient

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// settings are a client's effective settings: the validated values that were given, the defaults, and the
// values that Apache's clients derive from other settings.
type settings struct {
	retries     *retryLog // set when the first client is created
	kind        Kind
	values      Props
	given       Props    // what the user or the tool set
	ignoredKeys []string // given keys that have no effect
	groupMember bool     // The client is a consumer in a group.
}

func configError(format string, args ...any) error {
	return fmt.Errorf("org.apache.kafka.common.config.ConfigException: "+format, args...)
}

func (k configKey) validate(value string) error {
	if problem := k.check(value); problem != "" {
		return configError("Invalid value %s for configuration %s: %s", printable.RedactURLs(value), k.name, printable.RedactURLs(problem))
	}
	return nil
}

// resolveSettings validates the given properties and adds the defaults and the derived values.
func resolveSettings(kind Kind, given Props) (*settings, error) {
	s := &settings{kind: kind, values: Props{}, given: given}
	for name, value := range given {
		s.values[name] = opt.SettingValue(name, strings.TrimSpace(value))
		if !kind.HasKey(name) && !isRegistryKey(name) {
			s.ignoredKeys = append(s.ignoredKeys, name)
		}
	}
	for _, k := range keysOf(kind) {
		if !s.isSet(k.name) {
			s.values[k.name] = k.defaultValue
		} else if err := k.validate(s.values[k.name]); err != nil {
			return nil, err
		}
		if hasNoEffect(k.name) && s.values[k.name] != k.defaultValue {
			s.ignoredKeys = append(s.ignoredKeys, k.name)
		}
	}
	// Do not warn about the String and ByteArray serializers and deserializers. They pass bytes through
	// unchanged, which is what the tools do anyway.
	s.ignoredKeys = slices.DeleteFunc(s.ignoredKeys, func(name string) bool {
		class := simpleClassName(s.values[name])
		return strings.HasSuffix(name, "serializer") &&
			(strings.HasPrefix(class, "String") || strings.HasPrefix(class, "ByteArray"))
	})
	slices.Sort(s.ignoredKeys)
	switch kind {
	case Producer:
		return s, cmp.Or(s.deriveIdempotence(), s.deriveProducer())
	case Consumer:
		return s, s.deriveConsumer()
	default:
		s.raiseDefault("default.api.timeout.ms", s.duration("request.timeout.ms"))
		return s, nil
	}
}

// HasKey reports whether name is a configuration key of this kind of client.
func (k Kind) HasKey(name string) bool {
	return name == "bootstrap.servers" || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") ||
		strings.HasPrefix(name, "config.providers.") ||
		slices.ContainsFunc(keysOf(k), func(known configKey) bool { return known.name == name })
}

// deriveIdempotence turns idempotence off if acks or retries rule it out. If enable.idempotence was set to
// true explicitly, such a conflict is an error instead.
func (s *settings) deriveIdempotence() error {
	if s.values["acks"] == "all" {
		s.values["acks"] = "-1"
	}
	conflict := cmp.Or(
		problemUnless(s.number("retries") > 0, "Must set retries to non-zero when using the idempotent producer."),
		problemUnless(s.values["acks"] == "-1", "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence."))
	switch inFlight := s.number("max.in.flight.requests.per.connection"); {
	case !s.enabled("enable.idempotence"):
	case conflict != "" && s.isSet("enable.idempotence"):
		return configError("%s", conflict)
	case conflict != "":
		s.values["enable.idempotence"] = "false"
	case inFlight > 5:
		return configError("To use the idempotent producer, max.in.flight.requests.per.connection must be set to at most 5. Current value is %d.", inFlight)
	}
	if s.isSet("transactional.id") && !s.enabled("enable.idempotence") {
		return configError("Cannot set a transactional.id without also enabling idempotence.")
	}
	return nil
}

func (s *settings) deriveProducer() error {
	s.values["client.id"] = cmp.Or(s.values["client.id"], "producer-"+cmp.Or(s.values["transactional.id"], "1"))
	oneAttempt := min(s.duration("linger.ms")+s.duration("request.timeout.ms"), maxDuration)
	s.raiseDefault("delivery.timeout.ms", oneAttempt)
	if s.duration("delivery.timeout.ms") < oneAttempt {
		return configError("delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms")
	}
	return nil
}

func (s *settings) deriveConsumer() error {
	s.values["client.id"] = cmp.Or(s.values["client.id"],
		"consumer-"+s.values["group.id"]+"-"+cmp.Or(s.values["group.instance.id"], "1"))
	protocol := strings.ToUpper(s.values["group.protocol"])
	unsupported := []string{"group.remote.assignor"}
	if protocol == "CONSUMER" {
		unsupported = []string{"partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"}
	}
	unsupported = slices.DeleteFunc(unsupported, func(name string) bool { return s.given[name] == "" })
	if len(unsupported) > 0 {
		return configError("%s cannot be set when group.protocol=%s", strings.Join(unsupported, ", "), protocol)
	}
	if s.number("heartbeat.interval.ms") >= s.number("session.timeout.ms") {
		return configError("heartbeat.interval.ms must be lower than session.timeout.ms")
	}
	return nil
}

// raiseDefault raises the timeout setting with the given name to at least d, unless it was set explicitly.
func (s *settings) raiseDefault(name string, d time.Duration) {
	if !s.isSet(name) {
		s.values[name] = strconv.FormatInt(max(s.number(name), d.Milliseconds()), 10)
	}
}

// isSet reports whether the user or the tool gave the setting explicitly.
func (s *settings) isSet(name string) bool {
	_, ok := s.given[name]
	return ok
}

func (s *settings) enabled(name string) bool { return strings.EqualFold(s.values[name], "true") }

func (s *settings) number(name string) int64 {
	n, err := strconv.ParseInt(s.values[name], 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%s is not a numeric key of the %s client", name, s.kind))
	}
	return n
}

// maxDuration, about 25 days, is the longest timeout that the protocol can carry. It stands for "never".
const maxDuration = math.MaxInt32 * time.Millisecond

// duration returns a setting that is given in milliseconds. A negative number disables a timeout, and results
// in maxDuration.
func (s *settings) duration(name string) time.Duration {
	if ms := s.number(name); 0 <= ms && ms < math.MaxInt32 {
		return time.Duration(ms) * time.Millisecond
	}
	return maxDuration
}

// backoff is the pause before a retry. It doubles with each attempt, at most ten times.
func (s *settings) backoff(attempt int) time.Duration {
	limit := s.duration("retry.backoff.max.ms")
	backoff := clock.Backoff{First: min(s.duration("retry.backoff.ms"), limit), Max: limit}
	return max(backoff.Pause(clamp(attempt, 1, 11)), time.Millisecond)
}

func clamp[T cmp.Ordered](v, low, high T) T { return min(max(v, low), high) }

// loadSettings calls resolveSettings and warns about the settings that have no effect. If the environment
// variable KALDA_PRINT_CLIENT_SETTINGS is set, it also prints the settings in keysOf that differ from their
// defaults. That is safe, because no key in keysOf holds a credential.
func loadSettings(env *cli.Env, kind Kind, given Props) (*settings, error) {
	// LoadProps has resolved the file's references to config providers. Resolve references again, because the
	// command line may have added references or providers. Warnings are discarded: LoadProps has already printed
	// those for the file, and a new warning could quote a resolved secret that looks like a reference.
	given.resolveReferences(io.Discard, "")
	s, err := resolveSettings(kind, given)
	if err != nil {
		return nil, err
	}
	if len(s.ignoredKeys) > 0 {
		fmt.Fprintf(env.Err, "WARN These configurations have no effect in this tool: %s\n", strings.Join(s.ignoredKeys, ", "))
	}
	warnOfUnusedProtection(env.Err, s.values)
	if env.Getenv("KALDA_PRINT_CLIENT_SETTINGS") != "" {
		for _, k := range keysOf(kind) {
			if v := s.values[k.name]; v != k.defaultValue {
				fmt.Fprintf(env.Err, "INFO %s %s=%s\n", kind, k.name, printable.RedactURLs(v))
			}
		}
	}
	return s, nil
}
