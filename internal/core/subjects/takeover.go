package subjects

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// Difference is something that Kalda would do otherwise than the registry that has written a State.
type Difference struct {
	Subject string // or a scope
	What    string
	Advice  string // the same for all differences of a kind
}

// IsUnused reports whether the registry has never held a schema, and nobody has chosen its mode.
func (s *State) IsUnused() bool {
	_, hasMode := s.modes.Get("")
	return !s.HasSchemas() && s.retired.Len() == 0 && !hasMode
}

// Differences lists what a takeover would change. check returns why Kalda cannot work with a schema, or nil.
func (s *State) Differences(check func(Source) error) []Difference {
	return slices.Concat(s.settingDifferences(), s.contextDifferences(), s.versionDifferences(check))
}

func (s *State) settingDifferences() (list []Difference) {
	s.configs.Scan(func(subject string, _ schemalog.Settings) bool {
		config, _ := s.OwnConfig(subject)
		for _, name := range unsupportedSettings(subject, config) {
			list = append(list, Difference{
				subject, fmt.Sprintf("Kalda cannot apply the setting %.100s=%.100s", name, config.Text(name)),
				"New versions that depend on it will be refused. If you can do without it, set it to null.",
			})
		}
		return true
	})
	s.modes.Scan(func(subject string, settings schemalog.Settings) bool {
		if mode := settings.Text("mode"); mode != "" && !slices.Contains(knownModes, mode) {
			list = append(list, Difference{
				subject, fmt.Sprintf("Kalda treats the mode %.100s as READONLY", mode), "Set another mode.",
			})
		}
		return true
	})
	return list
}

func (s *State) contextDifferences() (list []Difference) {
	defaults, _ := s.OwnConfig("")
	global, _ := s.OwnConfig(globalScope)
	for _, context := range s.Contexts()[1:] {
		scope := Qualify(context, "")
		list = append(list, Difference{
			scope, "Kalda does not search this context for a subject that a client names without a context",
			"Give serializers the context, in their URL or the subject's name. Deserializers other than Java's need it in their URL if a referenced schema has references too.",
		})
		own, _ := s.OwnConfig(scope)
		inherited := slices.DeleteFunc(slices.Sorted(maps.Keys(defaults)), func(name string) bool {
			return own[name] != nil || global[name] != nil
		})
		if len(inherited) > 0 {
			list = append(list, Difference{
				scope, "the context will inherit these settings of /config: " + strings.Join(inherited, ", "),
				"Give the context its own values.",
			})
		}
	}
	return list
}

func (s *State) versionDifferences(check func(Source) error) (list []Difference) {
	const encryptedProperty = "__enc__"
	for v := range s.All() {
		if Property(&v.Body, encryptedProperty) != "" {
			list = append(list, Difference{
				v.Subject, fmt.Sprintf("version %d has sensitive metadata, which Kalda cannot decrypt", v.Version),
				"Clients will get the encrypted values. Check that no rule needs them.",
			})
		}
		if v.Deleted {
			continue
		}
		source, err := s.SourceOf(v)
		if err == nil {
			err = check(source)
		}
		if err != nil {
			list = append(list, Difference{
				v.Subject, fmt.Sprintf("Kalda cannot compare schemas with version %d: %v", v.Version, err),
				"It is still served by its id. To register the next version, use force=true.",
			})
		}
	}
	return list
}

// Lacks returns how many of another State's versions and configs are missing or different in this one.
func (s *State) Lacks(other *State) (versions, configs int) {
	for v := range other.All() {
		own, ok := s.versions.Get(indexKey(v.Subject, v.Version))
		if !ok || own.ID != v.ID || own.Deleted != v.Deleted || !own.Equal(&v.Body) {
			versions++
		}
	}
	other.configs.Scan(func(subject string, theirs schemalog.Settings) bool {
		own, _ := s.configs.Get(subject)
		if !bytes.Equal(schemalog.Marshal(own), schemalog.Marshal(theirs)) {
			configs++
		}
		return true
	})
	return versions, configs
}

// Clashes returns how many of another State's versions have an id or a number that is used otherwise here.
func (s *State) Clashes(other *State) (n int) {
	for v := range other.All() {
		sameID := first(s.WithID(v.ID, v.Subject))
		sameNumber, _ := s.versions.Get(indexKey(v.Subject, v.Version))
		if sameID != nil && !sameID.Equal(&v.Body) || sameNumber != nil && sameNumber.ID != v.ID {
			n++
		}
	}
	return n
}
