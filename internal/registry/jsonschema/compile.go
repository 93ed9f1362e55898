package jsonschema

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The limits on a schema together with the imports that it uses.
const (
	maxSchemaSize   = 4 << 20
	maxSubschemas   = 10_000 // The library takes quadratic time to compile them.
	maxPointersSize = 2 << 20
)

// A schema without an $id needs an address against which its references are resolved.
const (
	baseURL = "registry:///"
	rootURL = baseURL + "$root"
)

// compiled is a schema whose references are resolved.
type compiled struct {
	root  *validator.Schema
	terms map[*validator.Schema]*term

	// The library passes no context to its callbacks, so they find the budget here, and validations take turns.
	mu   sync.Mutex
	work budget
}

func compile(source schema.Source) (*compiled, error) {
	c := &compiled{terms: map[*validator.Schema]*term{}}
	l := &loader{source: source, loaded: map[string]*document{}}
	compiler := validator.NewCompiler()
	compiler.DefaultDraft(validator.Draft7)
	compiler.UseLoader(l)
	compiler.UseRegexpEngine((&patternCompiler{work: &c.work}).compile)
	var err error
	if c.root, err = compiler.Compile(rootURL); err != nil {
		return nil, l.explain(err)
	}
	// A $dynamicRef can lead to subschemas that no exported field of the library's types leads to.
	entries := []*validator.Schema{c.root}
	for address, doc := range l.loaded {
		for _, path := range doc.dynamicAnchors {
			anchored, err := compiler.Compile(address + fragment(path))
			if err != nil {
				return nil, l.explain(err)
			}
			entries = append(entries, anchored)
		}
	}
	for _, s := range reachable(entries) {
		if _, err := c.termOf(s); err != nil {
			return nil, err
		}
		c.meter(s)
	}
	return c, nil
}

// loader replaces the library's own, which opens files. It knows only a schema and its imports.
type loader struct {
	source schema.Source
	loaded map[string]*document // by address

	size, subschemas, pointersSize int
}

// Load implements validator.URLLoader.
func (l *loader) Load(address string) (any, error) {
	text, found := l.find(address)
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
	switch {
	case l.subschemas > maxSubschemas:
		return nil, tooLarge(maxSubschemas, "objects and booleans")
	case l.pointersSize > maxPointersSize:
		return nil, tooLarge(maxPointersSize, "bytes in the paths of their subschemas")
	}
	l.loaded[address] = doc
	adaptDialect(doc.value)
	return doc.value, nil
}

func tooLarge(limit int, unit string) error {
	return fmt.Errorf("%w: the schema and its references have more than %d %s", schema.ErrLimit, limit, unit)
}

// find returns the text for an address. An import's name is a $ref as it was written, but the library asks for
// it after resolving it against some $id. So the longest name with which the address ends is the one.
func (l *loader) find(address string) (text string, found bool) {
	if address == rootURL {
		return l.source.Text, true
	}
	longest := 0
	for _, imported := range l.source.Imports {
		name, _, _ := strings.Cut(imported.Name, "#")
		if reference, err := url.Parse(name); err == nil {
			name = new(url.URL).ResolveReference(reference).String()
		}
		if len(name) > longest && strings.HasSuffix(address, name) {
			text, longest = imported.Text, len(name)
		}
	}
	return text, longest > 0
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
	return strings.NewReplacer(rootURL, "", baseURL, "").Replace(text)
}
