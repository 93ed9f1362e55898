package subjects

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// ErrNoVerdict means that the compatibility with a version is unknown, as when an import has stored a text
// that cannot be parsed. It comes together with an *Error.
var ErrNoVerdict = errors.New("cannot parse or compare the stored version")

type level struct{ backward, forward, transitive, lenient bool }

func parseLevel(name string) (level, error) {
	direction, transitive := strings.CutSuffix(name, "_TRANSITIVE")
	l := level{
		backward:   direction == "BACKWARD" || direction == "FULL",
		forward:    direction == "FORWARD" || direction == "FULL",
		transitive: transitive,
	}
	if !l.backward && !l.forward && name != "NONE" {
		return l, InvalidLevel.Errorf("Invalid compatibility level %.100q. Valid values are NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE and FULL_TRANSITIVE", name)
	}
	return l, nil
}

// Check returns the reasons, if any, why a schema is incompatible with one version of its subject. With the
// number 0, it checks the versions that a registration would.
func (s *State) Check(p Parser, r Request, number int32) ([]string, error) {
	versions := s.versionsOf(r.Subject, false)
	if number > 0 || number == Latest && len(versions) > 0 {
		v, err := s.Version(r.Subject, number, false)
		if err != nil {
			return nil, err
		}
		versions = []*Version{v}
	}
	c, err := s.parse(p, r)
	if err != nil {
		return nil, err
	}
	if err := s.checkNew(p, c); err != nil {
		return nil, err
	}
	if err := s.applyConfig(c); err != nil {
		return nil, err
	}
	if err := s.inherit(c, r.Metadata); err != nil {
		return nil, err
	}
	return s.incompatibilities(p, c, versions)
}

// incompatibilities returns the reasons for the newest version with which the candidate is incompatible.
func (s *State) incompatibilities(p Parser, c *candidate, versions []*Version) ([]string, error) {
	config := s.Config(c.Subject)
	l, err := parseLevel(config.Text(fieldLevel))
	if err != nil || l == (level{}) {
		return nil, err
	}
	l.lenient = strings.EqualFold(config.Text(fieldPolicy), policyLenient)
	group := config.Text("compatibilityGroup")
	for _, v := range slices.Backward(versions) {
		if group != "" && Property(&v.Body, group) != Property(&c.Body, group) {
			continue
		}
		reasons, err := s.compare(p, l, c.source, v)
		if err != nil || len(reasons) > 0 || !l.transitive {
			return reasons, err
		}
	}
	return nil, nil
}

func (s *State) compare(p Parser, l level, schema Source, v *Version) (reasons []string, err error) {
	if schema.Type != v.Type {
		return []string{fmt.Sprintf("version %d has the schema type %s", v.Version, cmp.Or(v.Type, "AVRO"))}, nil
	}
	old, err := s.SourceOf(v)
	schema.ReadsLeniently, old.ReadsLeniently = l.lenient, l.lenient
	var backward, forward []string
	if err == nil && l.backward {
		backward, err = p.CheckReads(schema, old)
	}
	if err == nil && l.forward {
		forward, err = p.CheckReads(old, schema)
	}
	if isTimeout(err) {
		return nil, fmt.Errorf("comparing with version %d: %w", v.Version, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w %d: %w. Delete that version, or register with force=true", ErrNoVerdict, v.Version, err)
	}
	for _, reason := range backward {
		reasons = append(reasons, fmt.Sprintf("the new schema cannot read data of version %d: %s", v.Version, reason))
	}
	for _, reason := range forward {
		reasons = append(reasons, fmt.Sprintf("version %d cannot read data of the new schema: %s", v.Version, reason))
	}
	return reasons, nil
}

// Property returns a property from a schema's metadata, or "".
func Property(body *schemalog.Body, name string) string {
	var metadata struct{ Properties schemalog.Settings }
	_ = json.Unmarshal(body.Metadata, &metadata) // Metadata of another shape has no properties.
	return metadata.Properties.Text(name)
}
