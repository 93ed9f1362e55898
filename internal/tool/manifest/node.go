package manifest

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// The functions of this file take a node as one type. For any other they add an error, in which what is the
// node's name, and return the zero value.

// field is a key and its value.
type field struct {
	name       string
	key, value *yaml.Node
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return resolve(n).ShortTag() == "!!null" }

func (r *reader) failType(n *yaml.Node, what, wanted string) {
	found := strconv.Quote(resolve(n).Value)
	switch target := resolve(n); {
	case target.Kind == yaml.MappingNode:
		found = "a mapping"
	case target.Kind == yaml.SequenceNode:
		found = "a list"
	case isNull(n):
		found = "empty"
	case target.Style&yaml.TaggedStyle != 0:
		found = "a value with the tag " + target.Tag
	case target.ShortTag() == "!!str":
		found = "the text " + found
	}
	r.failf(n, "%s must be %s, but is %s", what, wanted, found)
}

// mapping returns a mapping's fields, with those that its merge key << adds. An empty value has none.
func (r *reader) mapping(n *yaml.Node, what string) (fields []field) {
	if isNull(n) {
		return nil
	}
	if resolve(n).Kind != yaml.MappingNode {
		r.failType(n, what, "a mapping of keys to values")
		return nil
	}
	var merged []field
	lines := map[string]int{}
	for pair := range slices.Chunk(resolve(n).Content, 2) {
		key, value := pair[0], pair[1]
		name := resolve(key).Value
		first, isRepeated := lines[name]
		lines[name] = key.Line
		switch {
		case resolve(key).Kind != yaml.ScalarNode:
			r.failType(key, "a key of "+what, "a name")
		case isRepeated:
			r.failf(key, "%s has the key %s twice; the other is in line %d", what, name, first)
		case key.ShortTag() == "!!merge":
			merged = r.merged(value)
		default:
			fields = append(fields, field{name, key, value})
		}
	}
	for _, f := range merged {
		if _, isOverridden := lines[f.name]; !isOverridden {
			lines[f.name] = f.key.Line
			fields = append(fields, f)
		}
	}
	return fields
}

// merged returns the fields of a merge key's value, which is a mapping or a list of them.
func (r *reader) merged(n *yaml.Node) (fields []field) {
	sources := []*yaml.Node{n}
	if resolve(n).Kind == yaml.SequenceNode {
		sources = resolve(n).Content
	}
	for _, source := range sources {
		fields = append(fields, r.mapping(source, "the value of <<")...)
	}
	return fields
}

func (r *reader) failUnknownKey(f field, what string, known []string) {
	hint := ""
	switch {
	case strings.Contains(strings.ToLower(f.name), "password"):
		hint = "; files hold no passwords, and --credentials receives a new user's"
	case strings.Contains(f.name, ":"):
		hint = "; a colon needs a space after it"
	}
	r.failf(f.key, "%s has the unknown key %q; the keys are %s%s", what, f.name, strings.Join(known, ", "), hint)
}

// list returns a list's items. An empty value has none.
func (r *reader) list(n *yaml.Node, what string) []*yaml.Node {
	if !isNull(n) && resolve(n).Kind != yaml.SequenceNode {
		r.failType(n, what, "a list, such as [a, b]")
		return nil
	}
	return resolve(n).Content
}

// text returns a scalar as it was written, so the name 007 keeps its zeros.
func (r *reader) text(n *yaml.Node, what string) (_ string, ok bool) {
	target := resolve(n)
	isTagged := target.Style&yaml.TaggedStyle != 0 && target.ShortTag() != "!!str"
	if target.Kind != yaml.ScalarNode || isNull(n) || isTagged {
		r.failType(n, what, "a single value")
		return "", false
	}
	return target.Value, true
}

func (r *reader) boolean(n *yaml.Node, what string) bool {
	if resolve(n).ShortTag() != "!!bool" {
		r.failType(n, what, "true or false")
		return false
	}
	return strings.EqualFold(resolve(n).Value, "true")
}

// count returns a whole number from 1 to limit.
func (r *reader) count(n *yaml.Node, what string, limit int64) int64 {
	tag := resolve(n).ShortTag()
	number, err := strconv.ParseInt(wholeNumber(resolve(n).Value), 10, 64)
	isWholeNumber := (tag == "!!int" || tag == "!!float") && err == nil
	if !isWholeNumber || number < 1 || number > limit {
		r.failType(n, what, "a whole number from 1 to "+strconv.FormatInt(limit, 10))
		return 0
	}
	return number
}

// choice returns the value of one of some words. It ignores case, hyphens and underscores, so
// describe-configs may be written as in Apache's tools or as in the protocol.
func choice[T any](r *reader, n *yaml.Node, what string, values []T, word func(T) string) (value T, ok bool) {
	text, ok := r.text(n, what)
	if !ok {
		return value, false
	}
	plain := strings.NewReplacer("-", "", "_", "").Replace
	var words []string
	for _, candidate := range values {
		if strings.EqualFold(plain(word(candidate)), plain(text)) {
			return candidate, true
		}
		words = append(words, word(candidate))
	}
	r.failType(n, what, "one of "+strings.Join(words, ", "))
	return value, false
}
