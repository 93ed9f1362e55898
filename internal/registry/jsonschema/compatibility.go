package jsonschema

import (
	"cmp"
	"fmt"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// CheckReads passes if each of the reader's keywords is implied by its counterpart in the writer. The reader
// then accepts whatever the writer does, apart from the changes in TestCheckReads_ListedExceptions.
// Confluent's registry passes those too, and subjects depend on it: a topic with several types of events adds
// open objects to a oneOf, and these overlap. Some harmless changes fail, such as a wider pattern.
//
// Unlike Confluent's check, this one refuses a newly required name that "properties" lacks, and a changed
// type with "connect.type": "bytes". It ignores "additionalItems" without a tuple, which has no effect.
func (s *parsed) CheckReads(writer schema.Schema) (texts []string, err error) {
	return s.checkReads(writer, false)
}

func (s *parsed) checkReads(writer schema.Schema, lenient bool) (texts []string, err error) {
	other, ok := writer.(*parsed)
	if !ok {
		return []string{"the writer's schema is not a JSON Schema"}, nil
	}
	c := comparison{verdicts: map[pair]*verdict{}, lenient: lenient}
	if c.reader, err = s.compile(); err != nil {
		return nil, fmt.Errorf("the reader's schema: %w", err)
	}
	if c.writer, err = other.compile(); err != nil {
		return nil, fmt.Errorf("the writer's schema: %w", err)
	}
	var reasons schema.Mismatches
	err = c.run(maxSteps, func() {
		if reasons = c.schemas(c.reader.root, c.writer.root); len(reasons) == 0 {
			reasons = c.dynamicTargets()
		}
	})
	if err != nil {
		return nil, fmt.Errorf("comparing the schemas: %w", err)
	}
	return reasons.Strings(), nil
}

type pair struct{ reader, writer *term }

type verdict struct {
	reasons schema.Mismatches
	reused  bool
}

type comparison struct {
	budget
	reader, writer *compiled
	lenient        bool
	depth          int
	verdicts       map[pair]*verdict
	passed         []pair // in the order of their verdicts
}

// term finds a subschema on either side, because "not" swaps the roles.
func (c *comparison) term(s *validator.Schema) *term {
	return cmp.Or(c.reader.lookup(s), c.writer.lookup(s))
}

func (c *comparison) schemas(reader, writer *validator.Schema) schema.Mismatches {
	return c.terms(c.term(reader), c.term(writer))
}

func (c *comparison) accepts(reader, writer *validator.Schema) bool {
	return len(c.schemas(reader, writer)) == 0
}

// terms compares each pair once. While a pair is being compared, a recursive use assumes that it passes. If
// it then fails, the passes that may rest on that assumption are forgotten.
func (c *comparison) terms(reader, writer *term) schema.Mismatches {
	c.spend(1)
	if reader == trueTerm || writer == falseTerm {
		return nil
	}
	key := pair{reader, writer}
	if v := c.verdicts[key]; v != nil {
		v.reused = true
		return v.reasons
	}
	if c.depth == maxDepth {
		panic(limitExceeded(fmt.Sprintf("more than %d levels of nesting", maxDepth)))
	}
	v, passedBefore := &verdict{}, len(c.passed)
	c.verdicts[key] = v
	c.depth++
	v.reasons = c.decompose(reader, writer)
	c.depth--
	c.spend(visitSteps * (1 + len(v.reasons)))
	if len(v.reasons) == 0 {
		c.passed = append(c.passed, key)
	} else if v.reused {
		for _, doubtful := range c.passed[passedBefore:] {
			delete(c.verdicts, doubtful)
		}
		c.passed = c.passed[:passedBefore]
	}
	return v.reasons
}

// decompose takes one operator apart. The cases that lose nothing come before those that must pick a part.
func (c *comparison) decompose(reader, writer *term) (reasons schema.Mismatches) {
	switch {
	case reader == falseTerm:
		reasons.Add("the writer allows a value here, and the reader allows none")
	case reader.operator == allOf:
		for _, part := range reader.parts {
			reasons.Merge("", c.terms(part, writer))
		}
	case writer.isChoice():
		return c.choices(reader, writer)
	case writer.operator == allOf || reader.isChoice():
		var candidates []pair
		for _, part := range writer.parts {
			candidates = append(candidates, pair{reader, part})
		}
		for _, part := range reader.parts {
			candidates = append(candidates, pair{part, writer})
		}
		return c.anyPair(candidates)
	default:
		return c.keywords(reader, writer)
	}
	return reasons
}

// anyPair passes if one of the candidates does. Otherwise it returns the reasons of the closest.
func (c *comparison) anyPair(candidates []pair) (closest schema.Mismatches) {
	closestIsAlike := false
	for _, p := range candidates {
		reasons := c.terms(p.reader, p.writer)
		if len(reasons) == 0 {
			return nil
		}
		alike := p.reader.operator == p.writer.operator && p.reader.typeName == p.writer.typeName
		if closest == nil || alike && (!closestIsAlike || len(reasons) < len(closest)) {
			closest, closestIsAlike = reasons, alike
		}
	}
	return closest
}

// choices compares a reader with a writer that has branches.
func (c *comparison) choices(reader, writer *term) (reasons schema.Mismatches) {
	if reader.operator == oneOf && writer.operator == anyOf && len(reader.parts) > 1 && len(writer.parts) > 1 {
		return schema.OneMismatch("the reader has oneOf where the writer has anyOf")
	}
	mustPair := reader.isChoice() && reader.operator != anyType && writer.operator != anyType
	if mustPair && c.canPair(reader.parts, writer.parts) {
		return nil
	}
	for _, part := range writer.parts {
		reasons.Merge("", c.terms(reader, part))
	}
	if mustPair && len(reasons) == 0 {
		reasons.Add("the reader does not have a separate branch for each of the writer's %d", len(writer.parts))
	}
	return reasons
}

// canPair looks for a matching that gives each writer a reader of its own, by augmenting paths (Kuhn's
// algorithm).
func (c *comparison) canPair(readers, writers []*term) bool {
	partners := map[int]int{} // the writer of each reader
	shift := 0                // Branches rarely move, so the search begins where the last one ended.
	var assign func(w int, tried map[int]bool) bool
	assign = func(w int, tried map[int]bool) bool {
		for i := range readers {
			c.spend(1)
			r := (shift + i) % len(readers)
			if tried[r] || len(c.terms(readers[r], writers[w])) > 0 {
				continue
			}
			tried[r] = true
			if rival, taken := partners[r]; !taken || assign(rival, tried) {
				partners[r], shift = w, r+1
				return true
			}
		}
		return false
	}
	for w := range writers {
		if !assign(w, map[int]bool{}) {
			return false
		}
	}
	return true
}
