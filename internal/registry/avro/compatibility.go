package avro

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// keptSteps is the cost of what stays in memory during a comparison: a pair of records, or a reason.
const keptSteps = 10

// CheckReads gives the verdict of Java's SchemaCompatibility, which ignores namespaces and logical types.
// It also passes a new field whose default is no symbol of its enum, or has the wrong length for its fixed.
// Where Java throws, because a field and its aliases match several of the writer's, this gives a reason.
func (s *parsed) CheckReads(writer schema.Schema) ([]string, error) {
	other, ok := writer.(*parsed)
	if !ok {
		return []string{"the writer's schema is not an Avro schema"}, nil
	}
	c := comparison{records: map[[2]*node]schema.Mismatches{}}
	reasons := c.compare(s.root, other.root, 0)
	if c.err != nil {
		return nil, fmt.Errorf("comparing the schemas: %w", c.err)
	}
	return reasons.Strings(), nil
}

type comparison struct {
	budget
	records map[[2]*node]schema.Mismatches // by reader and writer
}

func (c *comparison) compare(reader, writer *node, depth int) (reasons schema.Mismatches) {
	if !c.spend(1, depth) {
		return nil
	}
	switch {
	case writer.kind == kindUnion:
		for _, branch := range writer.branches {
			reasons.Merge("", c.compare(reader, branch, depth))
		}
	case reader.kind == kindUnion:
		return c.compareBranches(reader, writer, depth+1)
	case !c.matches(reader, writer):
		return cannotRead(reader, writer)
	case reader.kind == kindRecord:
		return c.compareRecords(reader, writer, depth+1)
	case reader.element != nil:
		reasons.Merge("[*]", c.compare(reader.element, writer.element, depth+1))
	case reader.size != writer.size:
		reasons.Add("%v has %d bytes for the reader and %d for the writer", reader, reader.size, writer.size)
	case reader.kind == kindEnum && !reader.source.Get("default").Is(jsontree.String):
		c.steps += len(writer.symbols)
		for _, symbol := range writer.symbols {
			if _, ok := reader.index[symbol]; !ok {
				reasons.Add("the reader's %v lacks the symbol %s, and has no default", reader, symbol)
			}
		}
	}
	c.steps += keptSteps * len(reasons)
	return reasons
}

func cannotRead(reader, writer *node) schema.Mismatches {
	if reader.kind == writer.kind {
		return schema.OneMismatch("the reader's %v has no alias for the writer's name %s", reader, writer.name.full)
	}
	return schema.OneMismatch("the reader's %.300v cannot read the writer's %v", reader, writer)
}

// matches compares two types without looking inside them.
func (c *comparison) matches(reader, writer *node) bool {
	switch reader.kind {
	case kindLong, kindFloat, kindDouble:
		return writer.kind >= kindInt && writer.kind <= reader.kind
	case kindString, kindBytes:
		return writer.kind == kindString || writer.kind == kindBytes
	}
	if reader.kind != writer.kind {
		return false
	}
	c.steps += len(reader.aliases)
	// From Avro 1.12 on, no alias of a type with a namespace matches a type without one. The stored text
	// could not keep such an alias either.
	aliasesApply := reader.name.namespace == "" || writer.name.namespace != ""
	return reader.name.short == writer.name.short || aliasesApply && slices.Contains(reader.aliases, writer.name)
}

// compareBranches looks for a branch that reads writer. Failing that, it says what a matching branch lacks.
func (c *comparison) compareBranches(union, writer *node, depth int) schema.Mismatches {
	reasons := cannotRead(union, writer)
	for _, branch := range union.branches {
		c.steps++
		if !c.matches(branch, writer) {
			continue
		}
		reasons = c.compare(branch, writer, depth)
		if len(reasons) == 0 {
			break
		}
	}
	return reasons
}

func (c *comparison) compareRecords(reader, writer *node, depth int) schema.Mismatches {
	pair := [2]*node{reader, writer}
	reasons, known := c.records[pair]
	if known {
		return reasons
	}
	c.records[pair] = nil // A recursive use adds no reason of its own.
	for _, f := range reader.fields {
		c.steps += 1 + len(f.aliases)
		reasons.Merge(f.name, c.compareField(f, writer, depth))
	}
	c.steps += keptSteps * (1 + len(reasons))
	c.records[pair] = reasons
	return reasons
}

func (c *comparison) compareField(f *field, writer *node, depth int) schema.Mismatches {
	position, found := writer.index[f.name]
	for _, alias := range f.aliases {
		other, ok := writer.index[alias]
		if ok && found {
			return schema.OneMismatch("the reader's field matches the writer's %q, and by an alias also %q",
				writer.fields[position].name, alias)
		}
		if ok {
			position, found = other, true
		}
	}
	if found {
		return c.compare(f.typ, writer.fields[position].typ, depth)
	}
	if f.defaultValue == nil {
		return schema.OneMismatch("the reader's field has no default, and the writer's %v lacks it", writer)
	}
	return nil
}
