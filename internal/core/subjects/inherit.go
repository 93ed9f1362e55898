package subjects

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// A new version's metadata and rules each come from three layers, of which later ones win: the config's
// default, the version's own, and the config's override. Its own are those of the request, or else those of
// the previous version. The registry only stores rules; serializers run them.

// applyConfig merges the layers of whatever the config has a default or an override for. It precedes the
// search for an existing version, so that a serializer which registers an old text also gets a new rule.
func (s *State) applyConfig(c *candidate) error {
	config := s.Config(c.Subject)
	own := s.withPrevious(c)
	var metadataErr, rulesErr error
	below, above := config["defaultMetadata"], config["overrideMetadata"]
	if hasFields(below) || hasFields(above) {
		c.Metadata, metadataErr = schemalog.MergeMetadata(below, own.Metadata, above)
	}
	below, above = config["defaultRuleSet"], config["overrideRuleSet"]
	if hasFields(below) || hasFields(above) {
		c.RuleSet, rulesErr = schemalog.MergeRuleSets(below, own.RuleSet, above)
	}
	if err := cmp.Or(metadataErr, rulesErr); err != nil {
		return InvalidSchema.Errorf("Cannot merge the config's default and override metadata or rules: %v", err)
	}
	return c.CheckSize()
}

func hasFields(object json.RawMessage) bool { return len(object) > len("{}") }

// withPrevious returns a candidate's body, with the previous version's metadata and rules where it has none.
// Otherwise a serializer that registers a new field would switch off the rules, such as those that encrypt.
func (s *State) withPrevious(c *candidate) schemalog.Body {
	body := c.Body
	previous := s.Newest(c.Subject, false)
	if previous != nil && body.Metadata == nil {
		body.Metadata = previous.Metadata
	}
	if previous != nil && body.RuleSet == nil {
		body.RuleSet = previous.RuleSet
	}
	return body
}

// inherit completes a candidate that is to become a new version. sent is the request's own metadata.
func (s *State) inherit(c *candidate, sent json.RawMessage) error {
	const versionProperty = schemalog.VersionProperty
	c.Body = s.withPrevious(c)
	if sent == nil && Property(&c.Body, versionProperty) != "" {
		next := fmt.Appendf(nil, `{"properties":{%q:"%d"}}`, versionProperty, s.nextVersion(c.Subject))
		merged, err := schemalog.MergeMetadata(c.Metadata, next)
		if err != nil {
			return InvalidSchema.Errorf("Cannot update %s: %v", versionProperty, err)
		}
		c.Metadata = merged
	}
	return s.checkSettingsApply(c)
}
