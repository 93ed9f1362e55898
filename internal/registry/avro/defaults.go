package avro

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
)

// parseDefault returns a field's default, or nil. That of a float or a double may be a string, such as "NaN".
func parseDefault(f *field) *jsontree.Value {
	v := f.source.Get("default")
	if !v.Is(jsontree.String) || !f.typ.kind.isFloating() {
		return v
	}
	text := strings.TrimSpace(v.Text)
	if last := len(text) - 1; last > 0 && strings.ContainsAny(text[last:], "fFdD") {
		text = text[:last] // as in Java's literals
	}
	number, err := strconv.ParseFloat(text, 64)
	onlyGoAccepts := strings.ContainsAny(text, "nN_") && !isNonFinite(strings.TrimPrefix(text, "+"))
	if errors.Is(err, strconv.ErrSyntax) || onlyGoAccepts {
		return v
	}
	literal := strconv.FormatFloat(number, 'e', -1, 64)
	return &jsontree.Value{Kind: jsontree.Number, Text: literal, Offset: v.Offset}
}

func isNonFinite(text string) bool { return text == "NaN" || text == "Infinity" || text == "-Infinity" }

func (p *parser) checkDefaults() {
	var work budget
	for _, n := range p.nodes {
		for _, f := range n.fields {
			if f.defaultValue == nil || isDefaultOf(f.typ, f.defaultValue, &work, 0) {
				continue
			}
			if work.err != nil {
				p.violatef(RuleDefault, f.defaultValue, "the default of field %q: %w", f.name, work.err)
			} else {
				p.violatef(RuleDefault, f.defaultValue, "the default of field %q is not a valid %.500v", f.name, f.typ)
			}
			return
		}
	}
}

// isDefaultOf is as loose as Java's check, which takes any string for an enum or a fixed.
func isDefaultOf(n *node, v *jsontree.Value, work *budget, depth int) bool {
	if v == nil || !work.spend(1, depth) {
		return false
	}
	fits := func(n *node, v *jsontree.Value) bool { return isDefaultOf(n, v, work, depth+1) }
	if n.kind == kindUnion {
		return slices.ContainsFunc(n.branches, func(branch *node) bool { return fits(branch, v) })
	}
	if v.Kind != n.kind.jsonKind() {
		return false
	}
	switch n.kind {
	case kindInt, kindLong:
		_, err := strconv.ParseInt(v.Text, 10, n.kind.bits())
		return err == nil
	case kindArray, kindMap:
		return !slices.ContainsFunc(v.Children, func(v *jsontree.Value) bool { return !fits(n.element, v) })
	case kindRecord:
		for _, f := range n.fields {
			if !fits(f.typ, cmp.Or(v.Get(f.name), f.defaultValue)) {
				return false
			}
		}
	}
	return true
}

// withTypedNumbers returns a default in which each float and double has one spelling. As in Java, a union's
// default is read as its first branch.
func withTypedNumbers(n *node, v *jsontree.Value) *jsontree.Value {
	if len(n.branches) > 0 {
		n = n.branches[0]
	}
	typed := &jsontree.Value{Kind: v.Kind, Key: v.Key, Text: v.Text}
	if v.Kind == jsontree.Number && n.kind.isFloating() {
		number, _ := strconv.ParseFloat(v.Text, n.kind.bits()) // Out of range, it is infinite.
		typed.Text = strconv.FormatFloat(number, 'e', -1, 64)
	}
	for _, child := range v.Children {
		if n.element != nil {
			child = withTypedNumbers(n.element, child)
		} else if i, ok := n.index[child.Key]; ok && n.kind == kindRecord {
			child = withTypedNumbers(n.fields[i].typ, child)
		}
		typed.Children = append(typed.Children, child)
	}
	return typed
}
