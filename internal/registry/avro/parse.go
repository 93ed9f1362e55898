package avro

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxNameLength = 1024
	maxFixedSize  = math.MaxInt32 - 8 // Java's largest array
)

// The rules for new schemas. The registry waives each one separately.
const (
	RuleName      = "name"      // the names of types, fields and symbols are identifiers
	RuleNamespace = "namespace" // so are the parts of a namespace
	RuleDefault   = "default"   // a field's default is a value of its type
	RuleReference = "reference" // types refer to each other in ways that Avro 1.12 resolves
	RuleJava      = "java"      // the text has nothing that Java refuses in every release and setting
)

// scope is what a schema and its imports share.
type scope struct {
	types     map[string]*node // by full name
	namesSize int
}

// parser reads one text. It keeps its first error, and makes harmless nodes from then on.
type parser struct {
	*scope
	text       string
	lenient    bool // the rules for new schemas do not apply
	imported   bool
	nodes      []*node
	err        error
	violations schema.Violations
}

func (p *parser) failf(at *jsontree.Value, format string, args ...any) {
	if p.err == nil {
		p.err = jsontree.ErrorAt(p.text, at.Offset, format, args...)
	}
}

// violatef notes that a rule for new schemas is broken. Parsing goes on, to find the other broken rules.
func (p *parser) violatef(rule string, at *jsontree.Value, format string, args ...any) {
	noted := slices.ContainsFunc(p.violations, func(v schema.Violation) bool { return v.Rule == rule })
	if !p.lenient && !noted {
		err := jsontree.ErrorAt(p.text, at.Offset, format, args...)
		p.violations = append(p.violations, schema.Violation{Rule: rule, Err: err})
	}
}

func (p *parser) document() (*node, error) {
	tree, err := jsontree.ParseWithComments(p.text)
	if err != nil {
		return nil, err
	}
	root := p.resolve(p.parseType(tree, ""))
	for _, n := range p.nodes {
		p.link(n)
	}
	if p.err == nil && !p.lenient {
		p.checkDefaults()
	}
	if p.err == nil && len(p.violations) > 0 {
		return nil, p.violations
	}
	return root, p.err
}

func (p *parser) parseType(v *jsontree.Value, namespace string) *node {
	if p.err != nil {
		return &node{}
	}
	if v.Kind == jsontree.Array {
		union := p.newNode(kindUnion, v)
		for _, branch := range v.Children {
			union.branches = append(union.branches, p.parseType(branch, namespace))
		}
		return union
	}
	typeName := v
	if v.Kind == jsontree.Object {
		typeName = p.require(v, "type", jsontree.String)
		switch typeName.Text {
		case "record", "error":
			return p.parseRecord(v, namespace)
		case "enum":
			return p.parseEnum(v, namespace)
		case "fixed":
			return p.parseFixed(v, namespace)
		case "array":
			return p.parseCollection(kindArray, v, namespace)
		case "map":
			return p.parseCollection(kindMap, v, namespace)
		}
	}
	if typeName.Kind != jsontree.String {
		p.failf(v, "a type must be a string, an object or an array, not %v", v.Kind)
	}
	if k, ok := primitive(typeName.Text); ok {
		return &node{kind: k, source: v, logical: parseLogicalType(v, k, 0)}
	}
	if strings.HasPrefix(typeName.Text, ".") {
		p.violatef(RuleReference, typeName, "a reference to a type cannot start with a dot")
	}
	wanted := p.qualify(typeName, namespace)
	if n := cmp.Or(p.types[wanted.full], p.types[typeName.Text]); n != nil {
		return n
	}
	return &node{kind: kindUnresolved, name: wanted, source: typeName}
}

func (p *parser) newNode(k kind, v *jsontree.Value) *node {
	n := &node{kind: k, source: v, imported: p.imported}
	p.nodes = append(p.nodes, n)
	return n
}

// require returns a member of v, or an empty value after an error.
func (p *parser) require(v *jsontree.Value, key string, want jsontree.Kind) *jsontree.Value {
	member := v.Get(key)
	switch {
	case member == nil:
		p.failf(v, "%q is missing", key)
	case member.Kind != want:
		p.failf(member, "%q must be %v, not %v", key, want, member.Kind)
	default:
		return member
	}
	return &jsontree.Value{Kind: want}
}

func (p *parser) requireType(v *jsontree.Value, key, namespace string) *node {
	member := v.Get(key)
	if member == nil {
		p.failf(v, "%q is missing", key)
	}
	return p.parseType(member, namespace)
}

func elementKey(k kind) string {
	if k == kindMap {
		return "values"
	}
	return "items"
}

func (p *parser) parseCollection(k kind, v *jsontree.Value, namespace string) *node {
	n := p.newNode(k, v)
	n.element = p.requireType(v, elementKey(k), namespace)
	return n
}

func (p *parser) qualify(v *jsontree.Value, namespace string) name {
	size := len(namespace) + len(v.Text)
	p.namesSize += size
	if p.namesSize > maxNamesSize {
		p.failf(v, "%w: the full names have more than %d bytes", schema.ErrLimit, maxNamesSize)
		return name{}
	}
	qualified := qualify(v.Text, namespace)
	p.checkLength(v, qualified.full)
	return qualified
}

func (p *parser) checkLength(at *jsontree.Value, text string) {
	if len(text) > maxNameLength {
		p.failf(at, "%w: a name has more than %d bytes", schema.ErrLimit, maxNameLength)
	}
}

func (p *parser) checkIdentifier(rule string, at *jsontree.Value, text string) {
	p.checkLength(at, text)
	if !isIdentifier(text) {
		p.violatef(rule, at, "invalid name %q: use letters, digits and '_', and no digit first", text)
	}
}

// parseNamed reads what records, enums and fixed types have in common.
func (p *parser) parseNamed(k kind, v *jsontree.Value, namespace string) *node {
	if own := v.Get("namespace"); own.Is(jsontree.String) {
		namespace = own.Text
	}
	n := p.newNode(k, v)
	written := p.require(v, "name", jsontree.String)
	n.name = p.qualify(written, namespace)
	if n.name.namespace != "" {
		for part := range strings.SplitSeq(n.name.namespace, ".") {
			p.checkIdentifier(RuleNamespace, written, part)
		}
	}
	p.checkIdentifier(RuleName, written, n.name.short)
	if _, taken := primitive(n.name.full); taken {
		p.failf(written, "%q is the name of a primitive type", n.name.full)
	}
	for _, written := range p.aliases(v) {
		alias := p.qualify(written, n.name.namespace)
		p.checkIdentifier(RuleName, written, alias.short)
		n.aliases = append(n.aliases, alias)
	}
	n.aliases = distinct(n.aliases)
	return n
}

func (p *parser) aliases(v *jsontree.Value) []*jsontree.Value {
	if v.Get("aliases") == nil {
		return nil
	}
	return p.requireStrings(v, "aliases")
}

func (p *parser) requireStrings(v *jsontree.Value, key string) []*jsontree.Value {
	items := p.require(v, key, jsontree.Array).Children
	for _, item := range items {
		if item.Kind != jsontree.String {
			p.failf(item, "%q must hold strings, not %v", key, item.Kind)
		}
		p.checkLength(item, item.Text)
	}
	return items
}

func distinct[T comparable](items []T) (kept []T) {
	seen := map[T]bool{}
	for _, item := range items {
		if !seen[item] {
			seen[item] = true
			kept = append(kept, item)
		}
	}
	return kept
}

// addToIndex gives the next position in n to a field, a symbol or a branch.
func (p *parser) addToIndex(n *node, at *jsontree.Value, key string) {
	if n.index == nil {
		n.index = map[string]int{}
	}
	if _, taken := n.index[key]; taken {
		p.failf(at, "%q occurs twice in the %s", key, kindNames[n.kind])
	}
	n.index[key] = len(n.index)
}

// define makes a name known. A definition may be repeated, as when two imports both spell out a common type.
func (p *parser) define(n *node) *node {
	earlier := p.types[n.name.full]
	if earlier == nil {
		p.types[n.name.full] = n
		return n
	}
	if p.err == nil && printType(earlier, essentialForm) != printType(n, essentialForm) {
		p.failf(n.source, "%q already has a different definition", n.name.full)
	}
	for _, f := range earlier.fields {
		if p.err == nil && !p.lenient && usesUnresolved(f.typ) { // Java does not find such definitions equal.
			p.violatef(RuleJava, n.source, "%q is defined already: refer to it by its name", n.name.full)
		}
	}
	return earlier
}

func usesUnresolved(n *node) bool {
	for n.element != nil {
		n = n.element
	}
	return n.kind == kindUnresolved || slices.ContainsFunc(n.branches, usesUnresolved)
}

func (p *parser) parseRecord(v *jsontree.Value, namespace string) *node {
	n := p.parseNamed(kindRecord, v, namespace)
	for _, written := range p.require(v, "fields", jsontree.Array).Children {
		f := p.parseField(written, n.name.namespace)
		p.addToIndex(n, written, f.name)
		n.fields = append(n.fields, f)
	}
	return p.define(n)
}

func (p *parser) parseField(v *jsontree.Value, namespace string) *field {
	written := p.require(v, "name", jsontree.String)
	p.checkIdentifier(RuleName, written, written.Text)
	f := &field{name: written.Text, source: v, typ: p.requireType(v, "type", namespace)}
	f.jsonKey = append(jsontree.AppendString(nil, []byte(f.name)), ':')
	f.defaultValue = parseDefault(f)
	if f.typ.kind.isFloating() && f.defaultValue.Is(jsontree.String) {
		p.violatef(RuleJava, f.defaultValue, "the default of field %q is not a valid %v", f.name, f.typ)
	}
	if order := v.Get("order"); order != nil {
		switch lower := strings.ToLower(order.Text); lower {
		case "ascending":
		case "descending", "ignore":
			f.order = lower
		default:
			p.failf(order, "the order must be ascending, descending or ignore")
		}
	}
	for _, alias := range p.aliases(v) {
		f.aliases = append(f.aliases, alias.Text)
	}
	f.aliases = distinct(f.aliases)
	return f
}

func (p *parser) parseEnum(v *jsontree.Value, namespace string) *node {
	n := p.parseNamed(kindEnum, v, namespace)
	for _, symbol := range p.requireStrings(v, "symbols") {
		p.checkIdentifier(RuleName, symbol, symbol.Text)
		p.addToIndex(n, symbol, symbol.Text)
		n.symbols = append(n.symbols, symbol.Text)
	}
	if symbol := v.Get("default"); symbol.Is(jsontree.String) {
		if _, ok := n.index[symbol.Text]; !ok {
			p.failf(symbol, "the default %.100q is not a symbol of %v", symbol.Text, n)
		}
	}
	return p.define(n)
}

func (p *parser) parseFixed(v *jsontree.Value, namespace string) *node {
	n := p.parseNamed(kindFixed, v, namespace)
	written := p.require(v, "size", jsontree.Number)
	size, err := strconv.Atoi(written.Text)
	if err != nil || size < 0 || size > maxFixedSize {
		p.failf(written, "the size must be an integer from 0 to %d", maxFixedSize)
	}
	n.size = size
	n.logical = parseLogicalType(v, kindFixed, size)
	return p.define(n)
}

// link resolves the names that n uses, once all definitions are known.
func (p *parser) link(n *node) {
	if n.element != nil {
		n.element = p.resolve(n.element)
	}
	for _, f := range n.fields {
		f.typ = p.resolve(f.typ)
	}
	for i, branch := range n.branches {
		if branch.kind == kindUnion {
			p.failf(branch.source, "a union cannot be a branch of a union")
		}
		n.branches[i] = p.resolve(branch)
		p.addToIndex(n, n.source.Children[i], n.branches[i].label())
	}
	n.wrapped = ambiguousBranches(n)
}

func (p *parser) resolve(n *node) *node {
	if n.kind != kindUnresolved {
		return n
	}
	target := p.types[n.name.full]
	if target == nil {
		p.violatef(RuleReference, n.source, "unknown type %q", n.name.full)
		target = p.types[n.source.Text] // This is how Java prints a type that has no namespace.
	}
	if target == nil {
		p.failf(n.source, "unknown type %q", n.name.full)
		return &node{}
	}
	return target
}
