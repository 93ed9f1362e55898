package subjects

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// maxSettingBytes lets a config's four settings for metadata and rules fit in one record.
const maxSettingBytes = 200 << 10

var errUnknownSetting = NotPermitted.Errorf("Kalda does not support the setting")

// parseSetting returns the stored form of one field of a config. It refuses what would have no effect.
func parseSetting(subject, name string, value json.RawMessage) (json.RawMessage, error) {
	if len(value) > maxSettingBytes {
		return nil, TooLarge.Errorf("The setting %.100s has more than %d bytes", name, maxSettingBytes)
	}
	text := schemalog.Settings{name: value}.Text(name)
	upper := strings.ToUpper(text)
	switch name {
	case fieldLevel:
		_, err := parseLevel(upper)
		return schemalog.Marshal(upper), err
	case fieldPolicy:
		if upper == policyStrict || upper == policyLenient {
			return schemalog.Marshal(upper), nil
		}
	case "alias":
		if IsScope(subject) && text != "" {
			return nil, NotPermitted.Errorf("The setting alias applies only to a subject")
		}
		return schemalog.Marshal(text), checkSubject(Sibling(subject, text))
	case "compatibilityGroup":
		return schemalog.Marshal(text), nil
	case "normalize", "validateNewSchemas":
		if text == "true" || text == "false" {
			return []byte(text), nil
		}
	case "validateFields", "validateRules":
		if text == "false" {
			return []byte(text), nil
		}
	case "defaultMetadata", "overrideMetadata":
		canonical, err := schemalog.MergeMetadata(value)
		return canonical, invalidSetting(name, err)
	case "defaultRuleSet", "overrideRuleSet":
		canonical, err := schemalog.MergeRuleSets(value)
		return canonical, invalidSetting(name, err)
	default:
		return nil, fmt.Errorf("%w %.100s=%.100s", errUnknownSetting, name, text)
	}
	return nil, NotPermitted.Errorf("Kalda does not support the setting %.100s=%.100s", name, text)
}

func invalidSetting(name string, err error) error {
	if err == nil {
		return nil
	}
	return NotPermitted.Errorf("The setting %s is invalid: %v", name, err)
}

// unsupportedSettings returns the sorted names of what another registry has stored in a config, and Kalda
// cannot apply. A setting that is switched off asks for nothing.
func unsupportedSettings(subject string, config schemalog.Settings) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		_, err := parseSetting(subject, name, config[name])
		if err != nil && config.Text(name) != "false" {
			names = append(names, name)
		}
	}
	return names
}

// checkSettingsApply refuses a new version on which an unsupported setting has a bearing. Accepting it would
// silently end a rule that the subject's owners rely on.
func (s *State) checkSettingsApply(c *candidate) error {
	config := s.Config(c.Subject)
	var previous schemalog.Body
	if newest := s.Newest(c.Subject, false); newest != nil {
		previous = newest.Body
	}
	for _, name := range unsupportedSettings(c.Subject, config) {
		if hasBearing(name, &previous, &c.Body) {
			return NotPermitted.Errorf("Subject '%s' has the setting %.100s=%.100s, which Kalda cannot apply. To register without it, set it to null in the config that holds it",
				c.Subject, name, config.Text(name))
		}
	}
	return nil
}

// hasBearing reports whether Confluent's registry might refuse or change a version because of a setting.
func hasBearing(setting string, previous, next *schemalog.Body) bool {
	const reservedFields = "confluent:reserved"
	switch setting {
	case "alias", "aliasForDeks":
		return false
	case "validateFields":
		return Property(previous, reservedFields) != "" || Property(next, reservedFields) != ""
	case "validateRules":
		return !slices.Equal(previous.RuleSet, next.RuleSet)
	}
	return true
}
