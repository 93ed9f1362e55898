package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// loader replaces the library's own, which opens files. It knows only a schema and its imports.
type loader struct {
	texts     map[string]string    // by address
	addresses map[string]string    // by the relative name of an import
	targets   map[string]bool      // the distinct ids and references that count toward maxTargets
	loaded    map[string]*document // by address
	stored    bool                 // Imports always are.
	repairer  *repairer            // nil if the documents are to stay as they are

	size, subschemas, pointersSize, dynamicAnchors int
}

func newLoader(source schema.Source) *loader {
	l := &loader{texts: map[string]string{}, addresses: map[string]string{}, loaded: map[string]*document{}}
	l.targets, l.stored = map[string]bool{}, source.Stored
	for _, imported := range source.Imports {
		name, _, _ := strings.Cut(imported.Name, "#")
		address := baseURL + url.PathEscape(name)
		if reference, err := url.Parse(name); err == nil && reference.IsAbs() {
			address = reference.ResolveReference(reference).String()
		} else if name != "" {
			l.addresses[name] = address
		}
		l.texts[address] = imported.Text
	}
	l.texts[rootURL] = source.Text
	return l
}

// Load implements validator.URLLoader.
func (l *loader) Load(address string) (any, error) {
	text, found := l.texts[address]
	if !found {
		return nil, errors.New("it is not among the schema's references")
	}
	l.size += len(text)
	if l.size > maxSchemaSize {
		return nil, tooLarge(maxSchemaSize, "bytes")
	}
	doc, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	l.subschemas += doc.subschemas
	l.pointersSize += doc.pointersSize + doc.subschemas*len(address)
	l.dynamicAnchors += len(doc.dynamicAnchors)
	switch {
	case l.dynamicAnchors > maxDynamicAnchors:
		return nil, tooLarge(maxDynamicAnchors, "dynamic anchors")
	case l.subschemas > maxSubschemas:
		return nil, tooLarge(maxSubschemas, "objects and booleans")
	case l.pointersSize > maxPointersSize:
		return nil, tooLarge(maxPointersSize, "bytes in the paths of their subschemas")
	}
	l.loaded[address] = doc
	if l.repairer != nil {
		l.repairer.repair(doc.value, l.stored || address != rootURL)
	}
	adaptDialect(doc.value)
	forEachObject(doc.value, l.redirect)
	forEachObject(doc.value, l.countTargets)
	if len(l.targets) > maxTargets {
		return nil, tooLarge(maxTargets, `ids and targets of $ref outside "definitions"`)
	}
	return doc.value, nil
}

func tooLarge(limit int, unit string) error {
	return fmt.Errorf("%w: the schema and its references have more than %d %s", schema.ErrLimit, limit, unit)
}

// redirect makes a $ref that names an import absolute. The library would resolve it against an $id.
// Below an $id that is a URN, it takes any other relative $ref for the document itself.
func (l *loader) redirect(members map[string]any) {
	if target, ok := members["$ref"].(string); ok {
		name, pointer, _ := strings.Cut(target, "#")
		if address := cmp.Or(l.addresses[name], l.addresses[strings.TrimPrefix(name, "./")]); address != "" {
			members["$ref"] = address + "#" + pointer
		}
	}
}

func (l *loader) countTargets(members map[string]any) {
	for _, key := range [...]string{"$id", "id"} {
		if id, ok := members[key].(string); ok && !strings.HasPrefix(id, "#") {
			l.targets[id] = true
		}
	}
	for _, key := range [...]string{"$ref", "$dynamicRef", "$recursiveRef"} {
		if target, ok := members[key].(string); ok && path.Dir(target) != "#/definitions" {
			l.targets[target] = true
		}
	}
}

// explain rewrites an error of the library's compiler so that it names the place in the user's terms.
func (l *loader) explain(err error) error {
	if failed, ok := errors.AsType[*validator.LoadURLError](err); ok {
		return inDocument(failed.URL, failed.Err)
	}
	if invalid, ok := errors.AsType[*validator.SchemaValidationError](err); ok {
		address, pointer, _ := strings.Cut(invalid.URL, "#")
		if doc := l.loaded[address]; doc != nil && pointer == "" {
			return inDocument(address, doc.explain(invalid.Err))
		}
	}
	return fmt.Errorf("%.1000s", withoutBase(err.Error()))
}

func inDocument(address string, err error) error {
	if address == rootURL {
		return err
	}
	return fmt.Errorf("$ref %.200q: %w", withoutBase(address), err)
}

func withoutBase(text string) string {
	return strings.NewReplacer(rootURL, "", baseURL, "", "%2F", "/").Replace(text)
}
