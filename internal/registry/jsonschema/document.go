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

const (
	maxNesting  = 128
	maxDepthSum = 2_000_000 // over all values, since the library may keep the path of each
)

// document is a schema or a value, within the limits that the library needs.
type document struct {
	text  string
	tree  *jsontree.Value
	value any // as the library takes it

	depth, depthSum int
	baseSize        int        // the bytes of the ids around the value that is being converted
	subschemas      int        // at most: the number of objects and booleans
	pointersSize    int        // the bytes of their addresses, which the library keeps
	dynamicAnchors  [][]string // the paths of the objects that have one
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
	d.depth = max(d.depth, len(path))
	d.depthSum += len(path)
	if d.depthSum > maxDepthSum {
		return nil, d.errorAt(v, "%w: too many deeply nested values", schema.ErrLimit)
	}
	idSize := 0
	for _, id := range [...]*jsontree.Value{v.Get("$id"), v.Get("id")} {
		if id != nil {
			idSize += len(id.Text)
		}
	}
	d.baseSize += idSize
	defer func() { d.baseSize -= idSize }()
	if v.Kind == jsontree.Object || v.Kind == jsontree.Boolean {
		d.subschemas++
		d.pointersSize += d.baseSize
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
		if v.Get("$dynamicAnchor").Is(jsontree.String) {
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

// forEachObject visits all objects in a converted value.
func forEachObject(value any, visit func(members map[string]any)) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			forEachObject(item, visit)
		}
	case map[string]any:
		visit(value)
		for _, member := range value {
			forEachObject(member, visit)
		}
	}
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
