package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// ParseProtocol returns the number of a security protocol.
func ParseProtocol(name string) (protocol int16, ok bool) {
	i := slices.Index(protocolNames[:], strings.ToUpper(name))
	return int16(i), i >= 0
}

// ProtocolOf returns the security protocol of a listener that the node binds or dials.
func (s *Server) ProtocolOf(listener string) int16 {
	protocol, _ := (&loader{Server: s}).protocolOf(listener)
	return protocol
}

// ClientScope gives typed access to a client's security settings, which have the names and defaults of a
// broker's.
func ClientScope(values map[string]string) (Scope, error) {
	s := Scope{values: values}
	for _, name := range s.Keys() {
		if k := plainKey(name); k != nil && isAuthentication(k) {
			if err := k.Check(values[name]); err != nil {
				return s, err
			}
		}
	}
	return s, nil
}

// ClientFlag reads a boolean that only clients have, and that is false by default.
func (s Scope) ClientFlag(key string) bool {
	on, _ := schema.ParseBool(s.values[s.Spelling(key)])
	return on
}

func isAuthentication(k *Key) bool {
	return strings.HasPrefix(k.Name, "ssl.") || strings.HasPrefix(k.Name, "sasl.") ||
		k.Name == "principal.builder.class"
}

// OnMechanism narrows a listener's scope to a SASL mechanism: listener.name.<name>.<mechanism>. comes first.
func (s Scope) OnMechanism(name string) Scope {
	if s.prefix != "" {
		s.mechanism = strings.ToLower(name) + "."
	}
	return s
}

// Spelling returns the key with the prefixes under which its value in this scope is set.
func (s Scope) Spelling(key string) string {
	if s.prefix == "" {
		return key
	}
	for _, name := range [...]string{s.prefix + s.mechanism + key, s.prefix + key} {
		if _, ok := s.values[name]; ok {
			return name
		}
	}
	return key
}

// SameSecurity reports whether other has the same TLS and SASL settings for the listener of s.
func (s Scope) SameSecurity(other Scope) bool {
	for _, name := range slices.Concat(s.Keys(), other.Keys()) {
		a, inA := s.values[name]
		b, inB := other.values[name]
		listener, _ := cutListener(name)
		if a == b && inA == inB || listener != "" && !strings.HasPrefix(name, s.prefix) {
			continue
		}
		if k := BrokerKey(name); k != nil && isAuthentication(k) {
			return false
		}
	}
	return true
}

// authentication checks what no single listener's settings show.
func (l *loader) authentication() {
	for _, name := range l.ControllerListenerNames {
		if _, known := l.protocolOf(name); !known && l.secured() {
			l.fail("controller.listener.names", "Controller listener with name "+name+" defined in "+
				"controller.listener.names not found in listener.security.protocol.map")
		}
	}
	for _, name := range l.keys() {
		if k := BrokerKey(name); k != nil && isAuthentication(k) && name != strings.ToLower(name) {
			l.warn(name, name+" has no effect: write the listener and the mechanism in lower case")
		}
	}
}

// WithSecrets is With, and resolves the references to config providers in dynamic passwords. Other values
// are left alone, because errors quote them.
func (s *Server) WithSecrets(dyn Dynamic) Scope {
	dyn.Broker = maps.Clone(dyn.Broker)
	for name, value := range dyn.Broker {
		if k := BrokerKey(name); k != nil && k.Type == Password {
			dyn.Broker[name], _ = schema.Providers(s.values).Resolve(value)
		}
	}
	return s.With(dyn)
}

// looksLikeKeyMaterial reports whether a property's name is a line of PEM text that lost its continuation.
func looksLikeKeyMaterial(name string) bool {
	return len(name) >= 32 && !strings.ContainsAny(name, "._-")
}
