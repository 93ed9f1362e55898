package jsonschema

import (
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

const maxNesting = 128

// document is a schema or a value, within the limits that the library needs.
type document struct {
	text  string
	tree  *jsontree.Value
	value any // as the library takes it

	subschemas     int        // at most: the number of objects and booleans
	pointersSize   int        // the bytes of their JSON pointers, which the library keeps
	dynamicAnchors [][]string // the paths of the objects that have one
}

func parseDocument(text string) (*document, error) {
	tree, err := jsontree.Parse(text)
	if err != nil {
		return nil, err
	}
	d := &document{text: text, tree: tree}
	d.value, err = d.convert(tree, make([]string, 0, maxNesting+1))
	return d, err
}

func (d *document) errorAt(v *jsontree.Value, format string, args ...any) error {
	return jsontree.ErrorAt(d.text, v.Offset, format, args...)
}

func (d *document) convert(v *jsontree.Value, path []string) (converted any, err error) {
	if len(path) > maxNesting {
		return nil, d.errorAt(v, "%w: more than %d levels of nesting", schema.ErrLimit, maxNesting)
	}
	if v.Kind == jsontree.Object || v.Kind == jsontree.Boolean {
		d.subschemas++
		for _, token := range path {
			d.pointersSize += 1 + len(token)
		}
	}
	switch v.Kind {
	case jsontree.Boolean:
		return v.Text == "true", nil
	case jsontree.String:
		return v.Text, nil
	case jsontree.Number:
		if jsontree.HasHugeExponent(v.Text) {
			return nil, d.errorAt(v, "%w: the exponent is too large", schema.ErrLimit)
		}
		return json.Number(v.Text), nil
	case jsontree.Array:
		items := make([]any, len(v.Children))
		for i, item := range v.Children {
			if items[i], err = d.convert(item, append(path, strconv.Itoa(i))); err != nil {
				return nil, err
			}
		}
		return items, nil
	case jsontree.Object:
		if v.Get("$dynamicAnchor").Is(jsontree.String) && d.subschemas <= maxSubschemas {
			d.dynamicAnchors = append(d.dynamicAnchors, slices.Clone(path))
		}
		members := make(map[string]any, len(v.Children))
		for _, member := range v.Children {
			if members[member.Key], err = d.convert(member, append(path, member.Key)); err != nil {
				return nil, err
			}
		}
		return members, nil
	}
	return nil, nil
}

// fragment returns a path as a JSON pointer in a URL.
func fragment(path []string) string {
	tokens := []string{"#"}
	for _, token := range path {
		token = strings.ReplaceAll(token, "~", "~0")
		tokens = append(tokens, url.PathEscape(strings.ReplaceAll(token, "/", "~1")))
	}
	return strings.Join(tokens, "/")
}
