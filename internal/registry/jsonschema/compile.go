package jsonschema

import (
	"errors"
	"sync"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The limits on a schema together with the imports that it uses.
const (
	maxSchemaSize     = 4 << 20
	maxSubschemas     = 10_000 // The library takes quadratic time to compile them.
	maxPointersSize   = 4 << 20
	maxTargets        = 1000 // For each, the library goes through all subschemas.
	maxChain          = 64
	maxDynamicAnchors = 16 // Each can add a chain to another.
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
	// dynamic has the dynamic anchors and references by location, if any such reference has a choice of
	// targets. Otherwise it is empty.
	dynamic map[string]*validator.Schema

	// The library passes no context to its callbacks, so they find the budget here, and validations take
	// turns.
	mu   sync.Mutex
	work budget
}

// compile repairs a schema only if it is invalid, so a valid one means what the specification says.
func compile(source schema.Source) (*compiled, error) {
	c, err := compileFrom(newLoader(source))
	if err == nil || errors.Is(err, schema.ErrLimit) {
		return c, err
	}
	l := newLoader(source)
	l.repairer = &repairer{mentioned: pointerTokens(l.texts)}
	return compileFrom(l)
}

func compileFrom(l *loader) (*compiled, error) {
	c := &compiled{terms: map[*validator.Schema]*term{}}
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
	heights, costs := map[*validator.Schema]int{}, map[*validator.Schema]int{}
	all := reachable(entries)
	c.dynamic = dynamicPlaces(all)
	for _, s := range all {
		if err := c.buildTerm(s, heights); err != nil {
			return nil, err
		}
		costs[s] = enumCost(s)
	}
	for s := range costs {
		c.meter(s, costs)
	}
	return c, nil
}
