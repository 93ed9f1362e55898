package subjects

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

const (
	modeReadWrite        = "READWRITE"
	modeReadOnly         = "READONLY"
	modeReadOnlyOverride = "READONLY_OVERRIDE" // in a scope, it overrides the modes of the subjects
	modeImport           = "IMPORT"

	fieldLevel  = "compatibilityLevel"
	fieldPolicy = "compatibilityPolicy"

	policyStrict  = "STRICT"
	policyLenient = "LENIENT"

	// globalScope has the defaults of all contexts.
	globalScope = ":.__GLOBAL:"
)

var knownModes = []string{modeReadWrite, modeReadOnly, modeReadOnlyOverride, modeImport}

// scopesOf returns the names whose settings apply to a subject. Each overrides those before it.
// The empty name is the scope of the default context, and also the last resort of the others.
func scopesOf(subject string) []string {
	return []string{"", globalScope, Sibling(subject, ""), subject}
}

// Config returns the config that is in effect for a subject or scope.
func (s *State) Config(subject string) schemalog.Settings {
	config := schemalog.Settings{fieldLevel: []byte(`"BACKWARD"`)}
	for _, scope := range scopesOf(subject) {
		own, _ := s.OwnConfig(scope)
		maps.Copy(config, own)
	}
	return config
}

// OwnConfig returns what is set for exactly this subject or scope.
func (s *State) OwnConfig(subject string) (schemalog.Settings, error) {
	stored, ok := s.configs.Get(subject)
	if !ok {
		return nil, ConfigNotFound.Errorf("Subject '%s' does not have subject-level compatibility configured", subject)
	}
	config := schemalog.Settings{}
	for name, value := range stored {
		describesRecord := name == "subject" || name == "offset" || name == "ts"
		if !describesRecord && string(value) != "null" {
			config[name] = value
		}
	}
	return config, nil
}

// Resolve returns the subject for which this one is an alias, or else the subject itself.
func (s *State) Resolve(subject string) string {
	config, _ := s.configs.Get(subject)
	if alias := config.Text("alias"); alias != "" && !IsScope(subject) {
		return Sibling(subject, alias)
	}
	return subject
}

// Mode returns the mode that is in effect for a subject or scope.
func (s *State) Mode(subject string) string {
	mode := modeReadWrite
	for _, scope := range scopesOf(subject) {
		if mode != modeReadOnlyOverride {
			own, _ := s.modes.Get(scope)
			mode = cmp.Or(own.Text("mode"), mode)
		}
	}
	return mode
}

// OwnMode returns the mode that is set for exactly this subject or scope.
func (s *State) OwnMode(subject string) (string, error) {
	own, ok := s.modes.Get(subject)
	if !ok {
		return "", ModeNotFound.Errorf("Subject '%s' does not have subject-level mode configured", subject)
	}
	return own.Text("mode"), nil
}

// checkWritable treats a mode that it does not know, such as FORWARD, as read-only.
func (s *State) checkWritable(subject string) error {
	if mode := s.Mode(subject); mode != modeReadWrite && mode != modeImport {
		return NotPermitted.Errorf("Subject '%s' is in read-only mode (%s)", subject, mode)
	}
	return nil
}

// PlanConfig changes the fields that a request names, and keeps the others.
//
// Null removes a field only in a request that has nothing but nulls. Confluent's registry has ignored null
// until 2025, as has Kalda 0.4.0, so a client may send it for each field that it does not mean to change.
func (s *State) PlanConfig(subject string, request schemalog.Settings) ([]schemalog.Record, error) {
	if err := cmp.Or(checkSubject(subject), s.checkWritable(subject)); err != nil {
		return nil, err
	}
	changes, removals := schemalog.Settings{}, schemalog.Settings{}
	inEffect := s.Config(subject)
	for _, name := range slices.Sorted(maps.Keys(request)) {
		value, isOff := request[name], request.Text(name) == "false"
		if name == "compatibility" {
			name = fieldLevel
		}
		if string(value) == "null" {
			removals[name] = nil
			continue
		}
		parsed, err := parseSetting(subject, name, value)
		switch {
		case err == nil:
			changes[name] = parsed
		case !isOff || !errors.Is(err, errUnknownSetting):
			return nil, err
		case inEffect[name] != nil: // Another registry has stored it. Otherwise it is off already.
			changes[name] = value
		}
	}
	if !hasValues(request) {
		changes = removals
	}
	old, _ := s.configs.Get(subject)
	return settingsRecord(schemalog.TypeConfig, subject, old, changes), nil
}

func hasValues(request schemalog.Settings) bool {
	for _, value := range request {
		if string(value) != "null" {
			return true
		}
	}
	return false
}

// PlanMode sets a mode. Without force, only an empty subject or scope may enter IMPORT.
func (s *State) PlanMode(subject, mode string, force bool) ([]schemalog.Record, error) {
	if err := checkSubject(subject); err != nil {
		return nil, err
	}
	if !slices.Contains(knownModes, mode) {
		return nil, InvalidMode.Errorf("Invalid mode %.100q. Valid values are %s.", mode, strings.Join(knownModes, ", "))
	}
	if mode == modeImport && s.Mode(subject) != modeImport && !force {
		for v := range s.within(subject) {
			if !v.Deleted {
				return nil, NotPermitted.Errorf("Cannot import since found existing subjects; use force=true")
			}
		}
	}
	old, _ := s.modes.Get(subject)
	changes := schemalog.Settings{"mode": schemalog.Marshal(mode)}
	return settingsRecord(schemalog.TypeMode, subject, old, changes), nil
}

func settingsRecord(keyType, subject string, old, changes schemalog.Settings) []schemalog.Record {
	value := schemalog.Settings{}
	maps.Copy(value, old)
	maps.Copy(value, changes)
	maps.DeleteFunc(value, func(_ string, field json.RawMessage) bool { return field == nil })
	if subject != "" {
		value["subject"] = schemalog.Marshal(subject)
	}
	key := schemalog.Key{Type: keyType, Subject: subject}
	return []schemalog.Record{{Key: key.Encode(), Value: schemalog.Marshal(value)}}
}

// PlanDeleteConfig removes the config of a subject or scope.
func (s *State) PlanDeleteConfig(subject string) ([]schemalog.Record, error) {
	if _, ok := s.configs.Get(subject); !ok && subject != "" {
		return nil, errNoSubject(subject)
	}
	if err := s.checkWritable(subject); err != nil {
		return nil, err
	}
	return s.tombstones(schemalog.Key{Type: schemalog.TypeConfig, Subject: subject}), nil
}

// PlanDeleteMode removes the mode of a subject or scope.
func (s *State) PlanDeleteMode(subject string) ([]schemalog.Record, error) {
	if _, ok := s.modes.Get(subject); !ok && subject != "" {
		return nil, errNoSubject(subject)
	}
	return s.tombstones(schemalog.Key{Type: schemalog.TypeMode, Subject: subject}), nil
}

// PlanDeleteModes removes the mode of a scope, and those of the subjects in its context.
func (s *State) PlanDeleteModes(scope string) (records []schemalog.Record) {
	s.modes.Scan(func(subject string, _ schemalog.Settings) bool {
		if contextOf(subject) == contextOf(scope) {
			records = append(records, s.tombstones(schemalog.Key{Type: schemalog.TypeMode, Subject: subject})...)
		}
		return true
	})
	return records
}

// Aliases returns the sorted aliases of each subject that has any.
func (s *State) Aliases() map[string][]string {
	aliases := map[string][]string{}
	s.configs.Scan(func(alias string, _ schemalog.Settings) bool {
		if subject := s.Resolve(alias); subject != alias {
			aliases[subject] = append(aliases[subject], alias)
		}
		return true
	})
	return aliases
}
