package manifest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/desired"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestSchemaJudgesFilesAsTheReaderDoes(t *testing.T) {
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("s.json", must(jsonschema.UnmarshalJSON(strings.NewReader(Schema)))); err != nil {
		t.Fatal(err)
	}
	compiled := must(compiler.Compile("s.json"))
	validate := func(text string) error {
		var value any
		if err := yaml.Unmarshal([]byte(text), &value); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		return compiled.Validate(must(jsonschema.UnmarshalJSON(bytes.NewReader(must(json.Marshal(value))))))
	}
	for _, text := range []string{sample(t), "topics:\nusers: {u: }\nx-a: 1", "users: {u: {groups: [1], acls: }}"} {
		_, found := readText(text)
		if err := validate(text); err != nil || len(found.Errors) > 0 {
			t.Errorf("%q: the schema says %v, and the reader %v; want both to accept it", text, err, found.Errors)
		}
	}
	for text := range wrongForms {
		if validate(text) == nil {
			t.Errorf("the schema accepts %q; want it refused, as by the reader", text)
		}
	}
}

func words[T fmt.Stringer](values []T) (all []string) {
	for _, value := range values {
		all = append(all, word(value))
	}
	return all
}

func TestSchemaHasTheReadersKeysAndWords(t *testing.T) {
	type node struct {
		Properties, Definitions map[string]node
		Items                   *node
		Enum                    []string
	}
	var root node
	if err := json.Unmarshal([]byte(Schema), &root); err != nil {
		t.Fatal(err)
	}
	keys := func(name string) []string { return slices.Collect(maps.Keys(root.Definitions[name].Properties)) }
	acl := root.Definitions["acl"].Properties
	for _, pair := range [][2][]string{
		{slices.Collect(maps.Keys(root.Properties)), append([]string{"$schema"}, documentKeys...)},
		{keys("topic"), topicKeys},
		{keys("user"), userKeys},
		{keys("quota"), desired.QuotaKeys()},
		{keys("acl"), aclKeys},
		{acl["resource"].Enum, words(resourceTypes)},
		{acl["pattern"].Enum, words(patternTypes)},
		{acl["permission"].Enum, words(permissions)},
		{acl["operations"].Items.Enum, words(operations)},
	} {
		got, want := slices.Sorted(slices.Values(pair[0])), slices.Sorted(slices.Values(pair[1]))
		if !slices.Equal(got, want) {
			t.Errorf("the schema has %q; want %q", got, want)
		}
	}
}
