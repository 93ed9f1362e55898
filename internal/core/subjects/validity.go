package subjects

import (
	"iter"
	"slices"
)

// Violation says where a schema breaks a rule for new schemas.
type Violation struct{ Rule, Message string }

// RuleUsable is broken by a schema that cannot be compared with any other. No setting waives it.
const RuleUsable = "usable"

// checkNew applies the rules that hold only for a schema that is not stored yet. A rule is waived if a
// precedent breaks it too, so that whatever another registry has accepted can evolve.
func (s *State) checkNew(p Parser, c *candidate) error {
	if c.unparsed != nil {
		return c.unparsed
	}
	for _, ref := range c.References {
		if _, err := s.referenced(c.Subject, ref, false); err != nil {
			return err
		}
	}
	violations, err := p.Violations(c.source)
	if err != nil {
		return err
	}
	if s.Config(c.Subject).Text("validateNewSchemas") == "false" {
		violations = slices.DeleteFunc(violations, func(v Violation) bool { return v.Rule != RuleUsable })
	}
	if len(violations) == 0 {
		return nil
	}
	for precedent := range s.precedents(c) {
		waived, err := p.Violations(precedent)
		if err != nil {
			return err
		}
		for _, w := range waived {
			violations = slices.DeleteFunc(violations, func(v Violation) bool { return v.Rule == w.Rule })
		}
		if len(violations) == 0 {
			return nil
		}
	}
	if same, err := s.respelledInContext(p, c); same != nil || err != nil {
		return err
	}
	return InvalidSchema.Errorf("Invalid schema: %s", violations[0].Message)
}

// precedents yields the stored schemas that a candidate continues:
//
//   - the same schema in another subject of its context, as when a producer writes to a second topic;
//   - the versions of its subject, the newest first;
//   - for Avro, what those refer to, since the candidate may have that written out.
func (s *State) precedents(c *candidate) iter.Seq[Source] {
	return func(yield func(Source) bool) {
		if s.sameInContext(c) != nil && !yield(c.source) {
			return
		}
		seen := map[Import]bool{}
		for _, v := range slices.Backward(s.versionsOf(c.Subject, true)) {
			source, err := s.SourceOf(v)
			if err != nil || v.Type != c.Type {
				continue
			}
			if !yield(source) {
				return
			}
			for i, imported := range source.Imports {
				if c.Type != "" || seen[imported] {
					continue
				}
				seen[imported] = true
				if !yield(Source{Text: imported.Text, Imports: source.Imports[:i], Stored: true}) {
					return
				}
			}
		}
	}
}
