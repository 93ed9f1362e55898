package jsonschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	bytesPerStep = 32
	visitSteps   = 10 // for a subschema, or a pair of them, whose result stays in memory
)

func (c *compiled) validate(doc *document) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var invalid error
	// Each complaint of the library keeps a copy of its path, so a deep value gets fewer steps.
	steps := maxSteps / (1 + doc.depth/16)
	if err := c.work.run(steps, func() { invalid = c.root.Validate(doc.value) }); err != nil {
		return fmt.Errorf("validating the value: %w", err)
	}
	return doc.explain(invalid)
}

// meter makes the library pay for each use of s, since a few nested "anyOf" can take exponential time. The
// check of "format" is the only callback that runs before the library descends. A subschema that fails on its
// type or its enum does not get that far, so its parent pays for it.
func (c *compiled) meter(s *validator.Schema, costs map[*validator.Schema]int) {
	perUse, perChild := 1+len(s.Required)+len(s.Dependencies)+len(s.DependentRequired), visitSteps
	for _, sub := range inPlaceSubschemas(s) {
		perUse += visitSteps + costs[sub]
	}
	for _, sub := range childSubschemas(s) {
		perChild = max(perChild, visitSteps+costs[sub])
	}
	perChild *= 1 + len(s.PatternProperties)
	format := cmp.Or(s.Format, &validator.Format{})
	s.Format = &validator.Format{Name: format.Name, Validate: func(value any) error {
		c.work.spend(perUse)
		switch value := value.(type) {
		case string:
			c.work.spend(len(value) / bytesPerStep)
		case map[string]any:
			c.work.spend(perChild * len(value))
		case []any:
			c.work.spend(perChild * len(value))
			if s.UniqueItems {
				c.work.spend(weight(value))
			}
		}
		if format.Validate == nil || format.Name == "regex" { // Values are not compiled as patterns.
			return nil
		}
		return format.Validate(value)
	}}
}

// enumCost is the cost of looking for a value in "enum" or "const".
func enumCost(s *validator.Schema) int {
	const valuesPerStep = 16
	values, _ := allowedValues(s)
	return weight(values) / valuesPerStep
}

// weight estimates the cost of comparing a value with another.
func weight(value any) int {
	total := 1
	switch value := value.(type) {
	case string:
		total += len(value) / bytesPerStep
	case json.Number:
		total += visitSteps + len(value)
	case []any:
		for _, item := range value {
			total += weight(item)
		}
	case map[string]any:
		for key, member := range value {
			total += weight(key) + weight(member)
		}
	}
	return total
}

// explain picks the most specific of the library's complaints about d, and says where it applies.
func (d *document) explain(err error) error {
	root, ok := errors.AsType[*validator.ValidationError](err)
	if !ok {
		return err
	}
	cause := deepestCause(root)
	bare := validator.ValidationError{ErrorKind: cause.ErrorKind}
	problem := schema.Mismatchf("%s", withoutBase(strings.TrimPrefix(bare.Error(), "at '': ")))
	if format, ok := cause.ErrorKind.(*kind.Format); ok && errors.Is(format.Err, schema.ErrLimit) {
		problem = schema.Mismatchf("%w", format.Err)
	}
	at := d.tree
	var segments []string
	for _, token := range cause.InstanceLocation {
		i, err := strconv.Atoi(token)
		if err == nil && at.Is(jsontree.Array) && i >= 0 && i < len(at.Children) {
			at, token = at.Children[i], "["+token+"]"
		} else {
			at = cmp.Or(at.Get(token), at)
		}
		segments = append(segments, token)
	}
	for _, segment := range slices.Backward(segments) {
		problem = problem.Under(segment)
	}
	return d.errorAt(at, "%w", problem)
}

// deepestCause prefers the longest path, and then a branch whose type fits: the one that the author meant.
func deepestCause(e *validator.ValidationError) *validator.ValidationError {
	if _, aboutName := e.ErrorKind.(*kind.PropertyNames); aboutName || len(e.Causes) == 0 {
		return e
	}
	var causes []*validator.ValidationError
	for _, cause := range e.Causes {
		causes = append(causes, deepestCause(cause))
	}
	specificity := func(e *validator.ValidationError) int {
		if _, wrongType := e.ErrorKind.(*kind.Type); wrongType {
			return 2 * len(e.InstanceLocation)
		}
		return 2*len(e.InstanceLocation) + 1
	}
	return slices.MaxFunc(causes, func(a, b *validator.ValidationError) int {
		return cmp.Or(specificity(a)-specificity(b), slices.Compare(b.InstanceLocation, a.InstanceLocation))
	})
}
