package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
)

// Scope reads typed values: of a whole node, of one of its listeners, or with the dynamic values laid over
// them. The getters take the keys that package setting declares. They look a row of the table up on every
// call, so keep what is needed often.
type Scope struct {
	values    map[string]string
	prefix    string // listener.name.x. or empty
	mechanism string // what follows prefix for one SASL mechanism, such as "plain."

	references map[string]reference // by the full name of a secret key

	zooKeeper bool // The keys of ZooKeeper mode apply.
}

// raw returns what is set, or the default; ok is false for null.
func (s Scope) raw(k *Key, name string) (value string, ok bool) {
	if v, ok := s.values[s.spelling(name)]; ok {
		return v, true
	}
	if k.Default == Null || k.Default == Required {
		return "", false
	}
	return k.Default, true
}

func (s Scope) get(name string, types ...Type) (string, bool) {
	k := s.plainKey(name)
	if k == nil {
		panic("config: no key " + name)
	}
	if slices.Contains(types, k.Type) {
		return s.raw(k, name)
	}
	panic(fmt.Sprintf("config: %s is a %s", name, k.Type.String()))
}

// IsSet reports whether a value is set, by a file, an override or at run time.
func (s Scope) IsSet(key setting.Any) bool {
	if _, ok := s.values[s.prefix+key.Name()]; ok {
		return true
	}
	_, ok := s.values[key.Name()]
	return ok
}

// Int returns the value of an int or a short; 0 for null.
func (s Scope) Int(key setting.Int) int {
	v, _ := s.get(key.Name(), Int, Short)
	n, _ := schema.ParseInt(Int, v)
	return int(n)
}

// Int64 returns the value of a long, an int or a short; 0 for null. A time is in the unit of its key.
func (s Scope) Int64(key setting.Integer) int64 { return s.integer(key.Name()) }

// integer is Int64 for the rules that compute the names of their keys.
func (s Scope) integer(name string) int64 {
	v, _ := s.get(name, Long, Int, Short)
	n, _ := schema.ParseInt(Long, v)
	return n
}

// Duration returns the value of a key that counts units of time, at most schema.MaxDuration.
func (s Scope) Duration(key setting.Time) time.Duration {
	return schema.Duration(s.Int64(key), key.Unit())
}

// Float returns the value of a double.
func (s Scope) Float(key setting.Float) float64 {
	v, _ := s.get(key.Name(), Double)
	f, _ := schema.ParseFloat(v)
	return f
}

// Bool returns the value of a boolean.
func (s Scope) Bool(key setting.Bool) bool {
	v, _ := s.get(key.Name(), Boolean)
	b, _ := schema.ParseBool(v)
	return b
}

// String returns the value of a string, a class or a password; "" for null.
func (s Scope) String(key setting.String) string { return s.text(key.Name()) }

// StringOf is String for code that walks the key table.
func (s Scope) StringOf(k *Key) string { return s.text(k.Name) }

func (s Scope) text(name string) string {
	v, _ := s.get(name, Str, Class, Password)
	if Guards.Has(s.plainKey(name)) {
		return schema.Trim(v)
	}
	return strings.TrimSpace(v)
}

// List returns the elements of a list; nil for null.
func (s Scope) List(key setting.List) []string {
	v, _ := s.get(key.Name(), List)
	return schema.ParseList(v)
}

// OnListener is the scope of one listener: its listener.name.<name>. values first.
func (s Scope) OnListener(name string) Scope {
	s.prefix, s.mechanism = "listener.name."+strings.ToLower(name)+".", ""
	return s
}

// With is the scope with this broker's dynamic values laid over it, except those that Apache Kafka ignores.
func (s Scope) With(dyn Dynamic) Scope {
	if len(dyn.Broker) == 0 && len(dyn.Default) == 0 {
		return s
	}
	values := maps.Clone(s.values)
	for name, v := range dyn.Default {
		if k := s.Key(name); k != nil && k.Mode != ReadOnly && k.Mode != PerBroker && k.Check(v) == nil {
			values[name] = v
		}
	}
	for name, v := range dyn.Broker {
		if v = withoutEmptyElements(name, v); s.takesStoredValue(name, v) {
			values[name] = v
		}
	}
	s.values = values
	return s
}

// withoutEmptyElements makes a stored TLS or SASL list of a listener valid. Kafka 3 applies one with an
// empty element, and ignoring it would leave the listener with the file's list, which may admit others.
func withoutEmptyElements(name, value string) string {
	listener, _ := cutListener(name)
	k := BrokerKey(name)
	if listener == "" || k == nil || k.Type != List || !isListenerSecurity(k) || k.Check(value) == nil {
		return value
	}
	elements := slices.DeleteFunc(schema.ParseList(value), func(e string) bool { return e == "" })
	return cmp.Or(strings.Join(elements, ","), value)
}

// takesStoredValue reports whether a dynamic value of this broker applies. Apache's brokers store any key
// under a listener's prefix, and a listener without some of them, such as its JWKS URL, would admit more.
func (s Scope) takesStoredValue(name, value string) bool {
	listener, _ := cutListener(name)
	switch k := s.Key(name); {
	case k == nil:
		return listener != ""
	case k.Check(value) != nil:
		return false
	case listener == "":
		return k.Mode != ReadOnly && !perListenerOnly(k)
	default:
		return k.Mode != ReadOnly || isListenerSecurity(k)
	}
}

// Keys are the names of all keys that are set, in order.
func (s Scope) Keys() []string { return slices.Sorted(maps.Keys(s.values)) }

// Plain is the text of what is set, and whether it is. A password's is hidden.
func (s Scope) Plain(key string) (value string, set bool) {
	value, set = s.values[key]
	if k := s.Key(key); set && (k == nil || k.Type == Password) {
		value = "[hidden]"
	}
	return value, set
}
