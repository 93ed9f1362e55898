//go:build processes

package schemaformats

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/jsonschema"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
	"github.com/kalda/kalda/test/suite"
)

// slips returns schemas that give each keyword each kind of value, for several types and everit's drafts.
func slips() (texts []string) {
	keywords := strings.Fields(`id $id $comment title description default examples readOnly writeOnly format
		contentEncoding contentMediaType definitions enum const allOf anyOf oneOf not if then else minLength
		maxLength pattern minimum maximum exclusiveMinimum exclusiveMaximum multipleOf items additionalItems
		minItems maxItems uniqueItems contains properties patternProperties additionalProperties required
		minProperties maxProperties dependencies propertyNames`)
	values := strings.Fields(`null true -1 0 1.5 "a" [] ["a","a"] [{}] {} {"a":1} {"a":[]} {"a":["b","b"]}`)
	for _, draft := range []int{4, 6, 7} {
		for _, typeName := range []string{"", "string", "number", "array", "object"} {
			start := fmt.Sprintf(`{"$schema":"http://json-schema.org/draft-0%d/schema#",`, draft)
			if typeName != "" {
				start += fmt.Sprintf(`"type":%q,`, typeName)
			}
			for _, keyword := range keywords {
				for _, value := range values {
					texts = append(texts, fmt.Sprintf("%s%q:%s}", start, keyword, value))
				}
			}
		}
	}
	return texts
}

// compareJSON checks that Kalda accepts every schema that everit loads, and gives it the same meaning.
func compareJSON(t *testing.T, ask oracle) {
	seed := uint64(cmp.Or(*suite.SeedFlag, 1))
	texts := slips()
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(texts), reflect.Swapper(texts))
	texts = texts[:min(len(texts), suite.Rounds(len(texts), 1500))]
	texts = append(texts, readLines(t, "testdata/json.txt")...)
	for i := range uint64(suite.Rounds(2000, 400)) {
		texts = append(texts, schemagen.JSONSchema(seed<<32+2*i+1, 0)) // An odd seed gives draft 7.
	}
	var values []json.RawMessage
	for value := range strings.FieldsSeq(`null true 0 3 1.5 "a" "bcd" [] [1,1] {} {"a":1} {"a":"a","b":3}`) {
		values = append(values, json.RawMessage(value))
	}
	questions := make([]question, len(texts))
	for i, text := range texts {
		questions[i] = question{text, values}
	}
	loaded, onlyKalda := 0, 0
	for i, a := range ask(t, questions) {
		s, err := jsonschema.Parse(schema.Source{Text: texts[i]})
		if a.Refusal != "" {
			if err == nil {
				onlyKalda++
			}
			continue
		}
		loaded++
		if err == nil {
			err = checkMeaning(s, values, a.Valid)
		}
		if err != nil {
			t.Errorf("%s: %v", texts[i], err)
		}
	}
	t.Log(len(texts), "schemas; everit loads", loaded, "and Kalda accepts", onlyKalda, "more")
	if loaded < len(texts)/2 {
		t.Error("everit refuses most schemas")
	}
}

func checkMeaning(s schema.Schema, values []json.RawMessage, valid []*bool) error {
	for i, value := range values {
		if _, err := s.Encode(nil, value, ""); valid[i] != nil && *valid[i] != (err == nil) {
			return fmt.Errorf("%s is valid for everit: %t; for Kalda: %t", value, *valid[i], err == nil)
		}
	}
	reasons, err := s.CheckReads(s)
	if len(reasons) > 0 {
		return fmt.Errorf("it does not read itself: %q", reasons)
	}
	return err
}
