package avro

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
)

// form is a way to print a type.
type form uint8

const (
	canonicalForm  form = iota // Java's Schema.toString; not the specification's Parsing Canonical Form
	normalizedForm             // with full names, the name first, and sorted properties and aliases
	structuralForm             // normalized, with imported types written out, and with "record" for "error"
	looseForm                  // structural, with a double's default 1 as 1.0, and without a type's empty doc
	essentialForm              // only what two definitions of one name must agree on
)

func (f form) isStructural() bool { return f == structuralForm || f == looseForm }

// The keys that are not properties. Java drops those that mean nothing for a type, such as an array's name.
var (
	fieldKeys = []string{"name", "type", "doc", "default", "order", "aliases"}
	typeKeys  = []string{
		"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size",
	}
)

func (s *parsed) Canonical() string  { return printType(s.root, canonicalForm) }
func (s *parsed) Normalized() string { return printType(s.root, normalizedForm) }

func (s *parsed) Structure() string      { return printType(s.root, structuralForm) }
func (s *parsed) LooseStructure() string { return printType(s.root, looseForm) }

type printer struct {
	out     []byte
	form    form
	format  jsontree.Format
	defined map[*node]bool
}

func printType(n *node, f form) string {
	p := printer{form: f, defined: map[*node]bool{}}
	p.format = jsontree.Format{SortKeys: f != canonicalForm, Number: javaNumber}
	if f == essentialForm {
		p.definition(n, "")
	} else {
		p.typ(n, "")
	}
	return string(p.out)
}

func (p *printer) raw(text string)    { p.out = append(p.out, text...) }
func (p *printer) quoted(text string) { p.out = jsontree.AppendString(p.out, []byte(text)) }

// separate writes a comma, unless an object or an array has just begun.
func (p *printer) separate() {
	if last := p.out[len(p.out)-1]; last != '{' && last != '[' {
		p.raw(",")
	}
}

func (p *printer) key(key string) {
	p.separate()
	p.quoted(key)
	p.raw(":")
}

func (p *printer) member(key, text string) {
	p.key(key)
	p.quoted(text)
}

func printList[T any](p *printer, items []T, printItem func(T)) {
	p.raw("[")
	for _, item := range items {
		p.separate()
		printItem(item)
	}
	p.raw("]")
}

func (p *printer) spell(n name, namespace string) string {
	if p.form == canonicalForm {
		return n.relativeTo(namespace)
	}
	return n.full
}

func (p *printer) typ(n *node, namespace string) {
	switch {
	case n.kind == kindUnion:
		printList(p, n.branches, func(branch *node) { p.typ(branch, namespace) })
	case !n.isNamed():
		p.unnamed(n, namespace)
	case n.imported && !p.form.isStructural() || p.defined[n] || p.form == essentialForm:
		p.quoted(p.spell(n.name, namespace))
	default:
		p.definition(n, namespace)
	}
}

func (p *printer) unnamed(n *node, namespace string) {
	properties := without(n.source.Children, typeKeys...)
	if n.element == nil && len(properties) == 0 {
		p.quoted(n.label())
		return
	}
	p.raw("{")
	p.member("type", n.label())
	if n.element != nil {
		p.key(elementKey(n.kind))
		p.typ(n.element, namespace)
	}
	p.properties(properties)
	p.raw("}")
}

func (p *printer) definition(n *node, namespace string) {
	p.defined[n] = true
	p.raw("{")
	p.typeAndName(n, namespace)
	if doc := n.source.Get("doc"); doc != nil && (doc.Text != "" || p.form != looseForm) {
		p.annotation(n.source, "doc")
	}
	properties := without(n.source.Children, typeKeys...)
	switch n.kind {
	case kindRecord:
		p.key("fields")
		printList(p, n.fields, func(f *field) { p.field(f, n.name.namespace) })
	case kindEnum:
		p.key("symbols")
		printList(p, n.symbols, p.quoted)
		p.annotation(n.source, "default")
		properties = without(properties, "default")
	case kindFixed:
		p.key("size")
		p.raw(strconv.Itoa(n.size))
	}
	p.properties(properties)
	var aliases []string
	for _, alias := range n.aliases {
		aliases = append(aliases, p.spell(alias, n.name.namespace))
	}
	p.aliases(aliases)
	p.raw("}")
}

func (p *printer) typeAndName(n *node, namespace string) {
	keyword := n.source.Get("type").Text // A record may be an "error".
	if p.form.isStructural() {
		keyword = kindNames[n.kind]
	}
	needsNamespace := n.name.namespace != namespace
	if p.form == canonicalForm {
		p.member("type", keyword)
		p.member("name", n.name.short)
	} else {
		p.member("name", n.name.full)
		p.member("type", keyword)
		needsNamespace = needsNamespace && n.name.namespace == ""
	}
	if needsNamespace {
		p.member("namespace", n.name.namespace)
	}
}

func (p *printer) field(f *field, namespace string) {
	p.raw("{")
	p.member("name", f.name)
	p.key("type")
	p.typ(f.typ, namespace)
	p.annotation(f.source, "doc")
	if value := f.defaultValue; value != nil {
		if p.form == looseForm {
			value = withTypedNumbers(f.typ, value)
		}
		p.key("default")
		p.out = p.format.Append(p.out, value)
	}
	if f.order != "" {
		p.member("order", f.order)
	}
	p.aliases(f.aliases)
	p.properties(without(f.source.Children, fieldKeys...))
	p.raw("}")
}

// annotation prints an optional string. Java ignores a value of another kind.
func (p *printer) annotation(source *jsontree.Value, key string) {
	if v := source.Get(key); v.Is(jsontree.String) && p.form != essentialForm {
		p.member(key, v.Text)
	}
}

func (p *printer) aliases(aliases []string) {
	if len(aliases) == 0 || p.form == essentialForm {
		return
	}
	if p.form != canonicalForm {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	p.key("aliases")
	printList(p, aliases, p.quoted)
}

func (p *printer) properties(members []*jsontree.Value) {
	if len(members) > 0 {
		p.separate()
		p.out = p.format.AppendMembers(p.out, members)
	}
}

func without(members []*jsontree.Value, keys ...string) (kept []*jsontree.Value) {
	for _, member := range members {
		if !slices.Contains(keys, member.Key) {
			kept = append(kept, member)
		}
	}
	return kept
}

// javaNumber respells a number as Jackson does: an integer stays, and any other goes through Double.toString.
func javaNumber(literal string) string {
	if literal == "-0" {
		return "0"
	}
	if strings.Trim(literal, "-0123456789") == "" {
		return literal
	}
	number, _ := strconv.ParseFloat(literal, 64) // Out of range, it is infinite, as in Java.
	magnitude := math.Abs(number)
	if math.IsNaN(number) || math.IsInf(number, 0) {
		return string(jsontree.AppendFloat(nil, number, 64))
	}
	format := byte('E')
	if magnitude == 0 || magnitude >= 1e-3 && magnitude < 1e7 {
		format = 'f'
	}
	text := strconv.FormatFloat(number, format, -1, 64)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(number, format, 1, 64)
	}
	if digits, exponent, ok := strings.Cut(text, "E"); ok {
		power, _ := strconv.Atoi(exponent)
		return digits + "E" + strconv.Itoa(power)
	}
	return text
}
