package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/kalda/kalda/internal/config/schema"
)

// providedSecret is a TLS or SASL secret of the properties file that refers to a config provider. The files
// behind it may change while the node runs.
type providedSecret struct {
	providers schema.Providers
	written   string
	latest    atomic.Pointer[string] // the last value that resolved
}

func newProvidedSecret(providers schema.Providers, written, value string) *providedSecret {
	p := &providedSecret{providers: providers, written: written}
	p.latest.Store(&value)
	return p
}

// RefreshSecrets asks the config providers again for the file's TLS and SASL secrets. Only
// WithResolvedSecrets returns the new values. A secret that no longer resolves keeps its last value.
func (s *Server) RefreshSecrets() (changed bool, firstErr error) {
	for _, name := range slices.Sorted(maps.Keys(s.secrets)) {
		p := s.secrets[name].provided
		if p == nil {
			continue
		}
		value, err := p.providers.Resolve(p.written)
		if err == nil && value != *p.latest.Load() {
			// A file that is rewritten in place is empty for a moment. That must not become an empty password, or an
			// absent trust store, which stands for all public authorities.
			value, err = p.providers.ResolveNonEmpty(p.written)
		}
		if err != nil {
			firstErr = cmp.Or(firstErr, fmt.Errorf("%s: %w", name, err))
			continue
		}
		previous := p.latest.Swap(&value)
		changed = changed || *previous != value
	}
	return changed, firstErr
}

// withLatestSecrets returns the scope with what RefreshSecrets has read.
func (s Scope) withLatestSecrets() Scope {
	s.values = maps.Clone(s.values)
	for name, info := range s.secrets {
		if info.provided != nil {
			s.values[name] = *info.provided.latest.Load()
		}
	}
	return s
}
