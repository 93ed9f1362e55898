package zoocfg

import (
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/format/printable"
)

// tables lists the key tables of zoo.cfg, in the order of the documentation.
var tables = [...]*[]schema.Key{
	&basicKeys, &dataKeys, &clientKeys, &adminKeys, &ensembleKeys, &securityKeys, &tlsKeys,
}

// Lookup returns a key of zoo.cfg, or nil if it is unknown. For superUser.N it returns superUser.
func Lookup(name string) *schema.Key {
	for _, t := range tables {
		if k := schema.Find(*t, name); k != nil {
			return k
		}
	}
	if strings.HasPrefix(name, "superUser.") {
		return Lookup("superUser")
	}
	return nil
}

// KeyNames returns the names of all keys.
func KeyNames() (names []string) {
	for _, t := range tables {
		for i := range *t {
			names = append(names, (*t)[i].Name)
		}
	}
	return names
}

// canonicalName returns the name that the tables use for a key of the file or a system property.
func canonicalName(name string) string {
	name = strings.TrimPrefix(name, "zookeeper.")
	switch name {
	case "serializeLastProcessedZxid.enabled":
		return "serializeLastProcessedZxidEnabled"
	case "observer.syncEnabled":
		return "syncEnabled"
	case "requestThrottleLimit":
		return "request_throttle_max_requests"
	case "requestThrottleStallTime":
		return "request_throttle_stall_time"
	case "requestThrottleDropStale":
		return "request_throttle_drop_stale"
	case "requestStaleLatencyCheck":
		return "request_stale_latency_check"
	case "requestStaleConnectionCheck":
		return "request_stale_connection_check"
	case "connectionMaxTokens":
		return "connection_throttle_tokens"
	case "connectionTokenFillTime":
		return "connection_throttle_fill_time"
	case "connectionTokenFillCount":
		return "connection_throttle_fill_count"
	case "connectionFreezeTime":
		return "connection_throttle_freeze_time"
	case "connectionDropIncrease":
		return "connection_throttle_drop_increase"
	case "connectionDropDecrease":
		return "connection_throttle_drop_decrease"
	case "connectionDecreaseRatio":
		return "connection_throttle_decrease_ratio"
	}
	return name
}

// isUnprefixed reports whether a key's system property lacks the "zookeeper." prefix. Apache ZooKeeper
// ignores such a key in the file.
func isUnprefixed(name string) bool {
	switch name {
	case "jute.maxbuffer", "readonlymode.enabled", "znode.container.checkIntervalMs",
		"znode.container.maxNeverUsedIntervalMs", "znode.container.maxPerMinute":
		return true
	}
	return false
}

// isNonServerProperty reports whether a system property configures Java's logging, JMX or client, and so
// needs no warning.
func isNonServerProperty(name string) bool {
	for _, p := range []string{
		"log.", "root.logger", "console.", "tracelog.", "auditlog.", "jmx.", "client.",
		"sasl.client", "server.principal", "disableAutoWatchReset", "clientCnxnSocket",
	} {
		if strings.HasPrefix(name, p) && Lookup(name) == nil {
			return true
		}
	}
	return false
}

// isParsedFromFile reports whether Apache ZooKeeper parses a key of the file itself, and so rejects an
// invalid value. It turns all other keys into system properties, where an invalid value selects the default.
func isParsedFromFile(name string) bool {
	if schema.Find(basicKeys, name) != nil && name != "maxCnxns" ||
		name == "sslQuorum" || name == "portUnification" {
		return true
	}
	prefixes := []string{"autopurge.", "quorum.", "multiAddress.", "jvm.pause.", "metricsProvider."}
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

func (z *Config) get(name string, types ...schema.Type) (string, bool) {
	k := Lookup(name)
	if k == nil || !slices.Contains(types, k.Type) {
		panic("config: zoo.cfg has no key " + name + " of that type")
	}
	if v, ok := z.values[name]; ok {
		return v, true
	}
	if k.Default == schema.Null || k.Default == schema.Required {
		return "", false
	}
	return k.Default, true
}

// IsSet reports whether the file or a -D flag sets a key.
func (z *Config) IsSet(key zksetting.Any) bool {
	_, ok := z.values[key.Name()]
	return ok
}

// Int returns the value of an int, or 0 if it has no value.
func (z *Config) Int(key zksetting.Int) int {
	v, _ := z.get(key.Name(), schema.Int)
	n, _ := schema.ParseInt(schema.Int, v)
	return int(n)
}

// Long returns the value of a long or an int. A time is in the unit of its key.
func (z *Config) Long(key zksetting.Integer) int64 {
	v, _ := z.get(key.Name(), schema.Long, schema.Int)
	n, _ := schema.ParseInt(schema.Long, v)
	return n
}

// Duration returns the value of a key that counts units of time, at most schema.MaxDuration.
func (z *Config) Duration(key zksetting.Time) time.Duration {
	return schema.Duration(z.Long(key), key.Unit())
}

// Float returns the value of a double.
func (z *Config) Float(key zksetting.Float) float64 {
	v, _ := z.get(key.Name(), schema.Double)
	f, _ := schema.ParseFloat(v)
	return f
}

// Bool returns the value of a boolean.
func (z *Config) Bool(key zksetting.Bool) bool {
	v, _ := z.get(key.Name(), schema.Boolean)
	b, _ := schema.ParseBool(v)
	return b
}

// String returns the value of a string or a password, and whether there is one.
func (z *Config) String(key zksetting.String) (string, bool) {
	return z.get(key.Name(), schema.Str, schema.Password)
}

// Text is like String, but returns "" for a key that has no value.
func (z *Config) Text(key zksetting.String) string {
	v, _ := z.get(key.Name(), schema.Str, schema.Password)
	return v
}

// RawValue returns the text that a key of any type is set to, or "". It does not apply defaults.
func (z *Config) RawValue(name string) string { return z.values[name] }

// List returns the elements of a list.
func (z *Config) List(key zksetting.List) []string {
	v, _ := z.get(key.Name(), schema.List)
	return schema.ParseList(v)
}

// Indexed returns the values of the keys prefix and prefix.*, such as authProvider.1, in the order of their
// names.
func (z *Config) Indexed(prefix string) (out []string) {
	var names []string
	for name := range z.values {
		if name == prefix || strings.HasPrefix(name, prefix+".") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		out = append(out, z.values[name])
	}
	return out
}

// Setting is one value that was set.
type Setting struct{ Name, Value string }

// Settings returns the values that were set, sorted by name. It omits passwords, and unknown keys, which may
// be misspelt passwords.
func (z *Config) Settings() []Setting {
	out := make([]Setting, 0, len(z.values))
	for name, value := range z.values {
		if isPublic(name) {
			out = append(out, Setting{name, printable.RedactURLs(value)})
		}
	}
	slices.SortFunc(out, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return out
}
