//go:build processes

package avro

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/avro"
	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
	"github.com/kalda/kalda/test/suite"
)

type pair [2]schema.Source

// judgement is ConfluentOracle.java's answer for a pair. The verdicts are set if it accepts both schemas.
type judgement struct {
	Schemas                [2]acceptance
	Equal, EqualThroughout bool
	Reads                  [2]bool // whether each schema reads the other
	NewerMissesType        [2]bool // likewise: Avro 1.12 finds no match for a type of the writer
}

type acceptance struct {
	Stored       string // the text that Confluent's registry stores
	Normalized   string // the same with normalize=true, or empty if that fails
	Refusal      string
	NewerAccepts bool // after a refusal: the Avro library of Confluent's 8.x takes it
}

// newerSyntax matches the refusals of what Avro allows from 1.12 on: a repeated definition, a name inside
// {"type": ...}, and a name before its definition.
var newerSyntax = regexp.MustCompile(`Can't redefine|Type not supported|Undefined name|not a defined name`)

// TestConfluent compares acceptance, identity and compatibility with Confluent's Avro provider. The provider
// must accept at least -rounds of the pairs, so half as many again are generated.
func TestConfluent(t *testing.T) {
	e := suite.New(t)
	env, err := e.CompileJava("avro-confluent", e.Path("avro/ConfluentOracle.java"))
	suite.Must(t, err)

	rounds := suite.Rounds(10_000, 500)
	var pairs []pair
	for seed := uint64(cmp.Or(*suite.SeedFlag, 1)) << 32; len(pairs) < rounds*3/2; seed++ {
		if p := generatePair(seed); p[0].Text != p[1].Text {
			pairs = append(pairs, p)
		}
	}
	for _, text := range readLines(t, "testdata/corners.txt") {
		pairs = append(pairs, pair{{Text: text}, {Text: text}})
	}
	var questions bytes.Buffer
	for _, p := range pairs {
		suite.Must(t, json.NewEncoder(&questions).Encode(p))
	}
	in, out := filepath.Join(e.Work, "pairs"), filepath.Join(e.Work, "answers")
	suite.Must(t, os.WriteFile(in, questions.Bytes(), 0o644))
	suite.Must(t, e.Run("", env, e.ApacheScript(), "run", "ConfluentOracle", in, out))

	answers, counts := readLines(t, out), tally{}
	for i, p := range pairs {
		var theirs judgement
		suite.Must(t, json.Unmarshal([]byte(answers[i]), &theirs))
		if err := counts.comparePair(p, theirs); err != nil {
			counts["pairs that differ"]++
			if counts["pairs that differ"] <= 10 {
				t.Errorf("%v\n%v\n%v", err, p[0], p[1])
			}
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[outcome], outcome)
	}
	rarest := min(counts["equal: true"], counts["equal: false"], counts["reads: true"], counts["reads: false"])
	if counts["pairs compared"] < rounds || rarest < rounds/10 {
		t.Error("too few pairs are valid, or one verdict is too rare")
	}
}

// generatePair returns a schema, and either a variant with several changes or an almost equal one.
func generatePair(seed uint64) pair {
	random := rand.New(rand.NewPCG(seed, 0))
	first, second := schemagen.Avro(seed, 0), schemagen.Avro(seed, 1)
	if tree, err := jsontree.ParseWithComments(first); err == nil && random.IntN(2) == 0 {
		containers := shuffleKeys(tree, random)
		if len(containers) > 0 && random.IntN(2) == 0 {
			shortened := containers[random.IntN(len(containers))]
			shortened.Children = shortened.Children[1:]
		}
		second = string(jsontree.Format{}.Append(nil, tree))
	}
	if random.IntN(4) > 0 {
		return pair{{Text: first}, {Text: second}}
	}
	// The first schema refers to a type that the second has written out.
	record := func(name, fieldType string) string {
		return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f","type":%s}]}`, name, fieldType)
	}
	imports := []schema.Import{{Name: "Inner", Text: record("Inner", first)}}
	return pair{
		{Text: record("Outer", `"Inner"`), Imports: imports},
		{Text: record("Outer", record("Inner", second))},
	}
}

// shuffleKeys reorders the members of all objects. It returns the objects and arrays that are not empty.
func shuffleKeys(v *jsontree.Value, random *rand.Rand) (containers []*jsontree.Value) {
	children := v.Children
	if len(children) == 0 {
		return nil
	}
	if v.Kind == jsontree.Object {
		random.Shuffle(len(children), func(i, j int) { children[i], children[j] = children[j], children[i] })
	}
	for _, child := range children {
		containers = append(containers, shuffleKeys(child, random)...)
	}
	return append(containers, v)
}

// tally counts outcomes, including each known difference between Confluent's releases.
type tally map[string]int

func (counts tally) comparePair(p pair, theirs judgement) error {
	var ours [2]schema.Schema
	for i, source := range p {
		var err error
		if ours[i], err = counts.compareAcceptance(source, theirs.Schemas[i]); err != nil {
			return fmt.Errorf("schema %d: %w", i, err)
		}
	}
	if ours[0] == nil || ours[1] == nil {
		return nil
	}
	counts["pairs compared"]++
	equal := structure(ours[0]) == structure(ours[1])
	counts[fmt.Sprint("equal: ", equal)]++
	if equal != theirs.EqualThroughout {
		return fmt.Errorf("equal: %t here, but not for Confluent", equal)
	}
	if equal != theirs.Equal {
		counts["pairs whose difference inside a collection 7.5 overlooks"]++
	}
	for i, reader := range ours {
		reasons, err := reader.CheckReads(ours[1-i])
		if err != nil {
			return err
		}
		counts[fmt.Sprint("reads: ", theirs.Reads[i])]++
		if len(reasons) > 0 && theirs.Reads[i] && theirs.NewerMissesType[i] { // by an alias such as ".Old"
			counts["changes that 7.5 passes, but Avro 1.12 and Kalda refuse"]++
			continue
		}
		if (len(reasons) == 0) != theirs.Reads[i] {
			return fmt.Errorf("schema %d reads the other: %t for Confluent, but %q", i, theirs.Reads[i], reasons)
		}
	}
	return nil
}

// compareAcceptance returns the parsed schema if both accept it.
func (counts tally) compareAcceptance(source schema.Source, theirs acceptance) (schema.Schema, error) {
	refusal := checkAfterTakeover(source)
	switch {
	case theirs.Refusal != "" && refusal != nil:
		counts["schemas that both refuse"]++
		return nil, nil //nolint:nilerr // Both refuse the schema, so they agree.
	case theirs.NewerAccepts && newerSyntax.MatchString(theirs.Refusal):
		counts["schemas that 7.5 refuses, but Avro 1.12 and Kalda accept"]++
		return nil, nil
	case theirs.Refusal != "":
		return nil, fmt.Errorf("only Confluent refuses: %s", theirs.Refusal)
	case refusal != nil:
		return nil, fmt.Errorf("only Kalda refuses: %w", refusal)
	}
	counts["schemas that both accept"]++
	if _, err := avro.Parse(source); err != nil {
		counts["schemas that both accept, but Kalda only with a waiver"]++
	}
	source.Stored = true
	ours, err := avro.Parse(source)
	if err != nil {
		return nil, err
	}
	if ours.Canonical() != theirs.Stored {
		return nil, fmt.Errorf("the stored texts differ:\n%s\n%s", ours.Canonical(), theirs.Stored)
	}
	return ours, counts.compareNormalized(source, theirs)
}

// compareNormalized checks that a client with normalize=true finds what Confluent's registry stored for it.
func (counts tally) compareNormalized(source schema.Source, theirs acceptance) error {
	// The provider drops a default that does not fit a union's first branch, and moves a nested type without a
	// namespace into the enclosing one. The result is another schema.
	drops := func(part string) bool {
		return strings.Count(theirs.Normalized, part) < strings.Count(theirs.Stored, part)
	}
	if theirs.Normalized == "" || drops(`"default":`) || drops(`"namespace":""`) {
		counts["schemas that 7.5 cannot normalize without loss"]++
		return nil
	}
	var structures [2]string
	for i, text := range []string{theirs.Stored, theirs.Normalized} {
		source.Text = text
		parsed, err := avro.Parse(source)
		if err != nil {
			return err
		}
		structures[i] = parsed.(schema.LooselyStructured).LooseStructure()
	}
	if structures[0] != structures[1] {
		return fmt.Errorf("the normalized schema is not found:\n%s\n%s", structures[0], structures[1])
	}
	counts["schemas that are found after normalization"]++
	return nil
}

// checkAfterTakeover checks a schema and its imports, without the rules that Confluent's 7.5 does not have.
func checkAfterTakeover(source schema.Source) error {
	for _, imported := range source.Imports {
		if err := checkAfterTakeover(schema.Source{Text: imported.Text}); err != nil {
			return err
		}
	}
	_, err := avro.Parse(source)
	violations, ok := errors.AsType[schema.Violations](err)
	if !ok {
		return err
	}
	for _, v := range violations {
		if !slices.Contains([]string{avro.RuleDefault, avro.RuleNamespace, avro.RuleReference}, v.Rule) {
			return v.Err
		}
	}
	return nil
}

func structure(s schema.Schema) string { return s.(schema.Structured).Structure() }
