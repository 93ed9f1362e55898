package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kalda/kalda/internal/core/desired"
)

func readText(text string) (*desired.State, desired.Findings) {
	return Read([]string{stdinPath}, strings.NewReader(text))
}

func sample(t testing.TB) string {
	data, err := os.ReadFile("testdata/all.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestFormatGivesTheSampleAgain(t *testing.T) {
	state, found := readText(sample(t))
	if got := Format(state); got != sample(t) || len(found.Errors)+len(found.Warnings) > 0 {
		t.Errorf("Format(Read(all.yaml)) = %v and\n%s\nwant the file", found, got)
	}
}

func TestVariantsMeanTheSame(t *testing.T) {
	const plain = "topics:\n  a:\n    partitions: 10\n    config:\n      cleanup.policy: \"compact,delete\"\n" +
		"      retention.ms: 7d\nusers:\n  u:\n    produce: [\"007\"]\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(plain)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	const user = "\nusers: {'User:u': {produce: [007]}}"
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"),
		string(wide),
		"---\n# nothing\n---\n" + strings.Replace(plain, "users:", "---\nusers:", 1) + "...\n",
		`{"$schema":"s",` + "\n\t" + `"topics":{"a":{"partitions":10.0,"config":{"retention.ms":6.048e+08,` +
			`"cleanup.policy":["compact","delete"]}}},"users":{"u":{"produce":["007"]}}}`,
		"topics: {a: {partitions: 010, config: {retention.ms: 168 h, cleanup.policy: 'compact, delete'}}}" + user,
		"x-base: &base {partitions: 3, config: {retention.ms: 1w, cleanup.policy: [compact, delete]}}\n" +
			"topics: {a: {<<: *base, partitions: 10, delete: False}}" + user,
	} {
		if state, found := readText(text); Format(state) != plain || len(found.Errors) > 0 {
			t.Errorf("Read(%q) = %v and\n%s\nwant\n%s", text, found.Errors, Format(state), plain)
		}
	}
}

// wrongForms break the JSON Schema too.
var wrongForms = map[string]string{
	"topic: {}":                                                    `-:1: the document has the unknown key "topic"`,
	"- a":                                                          "-:1: the document must be a mapping",
	"topics: [a]":                                                  "topics must be a mapping",
	"topics:\n  a:\n    partition: 3":                              `-:3: the topic a has the unknown key "partition"`,
	"topics:\n  a:\n    partitions: six":                           `-:3: partitions must be a whole number .* the text "six"`,
	"topics: {a: {partitions: 0}}":                                 "from 1 to",
	"topics: {a: {replicas: 40000}}":                               "from 1 to 32767",
	"topics: {a: {partitions:3}}":                                  "a colon needs a space",
	"topics: {a: {delete: yes}}":                                   "true or false",
	"topics: {a b: {}}":                                            "cannot be a topic's name",
	"topics: {a: {config: {retention.ms: }}}":                      "is empty",
	"topics: {a: {config: {retention: {ms: 1}}}}":                  "is a mapping",
	"users: {u: {password: hunter2}}":                              "files hold no passwords",
	"users: {u: {produce: a}}":                                     "must be a list",
	"users: {u: {produce: ['a,b']}}":                               "neither a name nor a prefix",
	"users: {u: {login: plain}}":                                   "one of scram-sha-256, scram-sha-512, external",
	"users: {u: {login: []}}":                                      "empty list",
	"users: {u: {quota: {producer_byte_rate: 0}}}":                 "above 0",
	"users: {u: {quota: {producer_byte_rate: 1.5}}}":               "whole number of bytes",
	"users: {u: {quota: {rate: 1}}}":                               "unknown key",
	"users: {u: {acls: [{resource: topic, name: a}]}}":             "an ACL needs",
	"users: {u: {acls: [{resource: topic, operations: [read]}]}}":  "an ACL needs",
	"users: {u: {acls: [{resource: cluster, operations: [eat]}]}}": "an operation must be one of all, read",
}

// wrongValues are beyond what the JSON Schema can say.
var wrongValues = map[string]string{
	"":                                                  "no topic or user was found",
	"topics:\n  a: {}\n  a: {}":                         "-:3: topics has the key a twice; the other is in line 2",
	"topics: {a: }\n---\ntopics: {a: }":                 "-:3: the topic a is also named at -:1",
	"users: {u: , 'User:u': }":                          "the user u is also named",
	"topics:\n\ta: {}":                                  "-:2: .*tabs",
	"users: {u: {produce: [*]}}":                        "needs quotes",
	"```yaml\ntopics: {}\n```":                          "remove the lines",
	"{\n// mine\n\"topics\": {}}":                       "a comment begins with #",
	"topics: &a {b: *a}":                                "contains itself",
	"topics: {a: {config: {retention.ms: 6m}}}":         "minutes or months",
	"topics: {a: {config: {retention.ms: 1.000}}}":      "a duration such as",
	"topics: {a: {config: {retention.bytes: 1G}}}":      "a size such as",
	"topics: {a: {config: {segment.bytes: 2GiB}}}":      "below 2GiB",
	"topics: {a: {config: {preallocate: on}}}":          "true or false",
	"topics: {a: {config: {compression.type: !Ref x}}}": "the tag !Ref",
	"users: {u: {acls: [{resource: group, name: a*b, operations: [read]}]}}":  "pattern: literal",
	"users: {u: {acls: [{resource: cluster, host: a/8, operations: [all]}]}}": "the host",
}

func TestErrorsNameThePlaceAndTheCause(t *testing.T) {
	for _, cases := range []map[string]string{wrongForms, wrongValues} {
		for text, want := range cases {
			_, found := readText(text)
			got := fmt.Sprint(found.Errors)
			if len(found.Errors) != 1 || !regexp.MustCompile(want).MatchString(got) || strings.Contains(got, "hunter2") {
				t.Errorf("Read(%q) has the errors %s; want one with %q", text, got, want)
			}
		}
	}
}

func TestAliasesAreBounded(t *testing.T) {
	text := "x-0: &a0 {partitions: 1}\n"
	for i := range 80 {
		text += fmt.Sprintf("x-%d: &a%[1]d {<<: [*a%d, *a%[2]d]}\n", i+1, i)
	}
	if _, found := readText(text + "topics: {t: *a80}"); !strings.Contains(fmt.Sprint(found.Errors), "aliases") {
		t.Errorf("the errors are %v; want one about aliases", found.Errors)
	}
}

func TestFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"in/..2027/b.yaml": "topics: {b: }", "in/a/deep.YML": "topics: {a: }", "in/c.json": `{"topics": {"c": {}}}`,
		"in/.hidden.yaml": "wrong", "in/README.md": "wrong", "in/kalda-apply.schema.json": Schema,
		"in/old.yaml.bak": "wrong", "in/empty.yaml": "# later", "other.txt": "topics: {b: }",
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{"in/..data": "..2027", "in/b.yaml": "..data/b.yaml", "in/loop": "."} {
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	state, found := Read([]string{"in", "in/c.json"}, nil)
	if got, want := Format(state), "topics:\n  a: {}\n  b: {}\n  c: {}\n"; got != want || len(found.Errors) > 0 {
		t.Errorf("Read(in) = %q, %v; want %q", got, found.Errors, want)
	}
	if got := fmt.Sprint(found.Warnings); len(found.Warnings) != 2 || !strings.Contains(got, "old.yaml.bak") {
		t.Errorf("the warnings are %s; want old.yaml.bak and empty.yaml", got)
	}
	_, found = Read([]string{"in", "other.txt", "missing"}, nil)
	want := regexp.MustCompile(`missing: .* other.txt:1: the topic b is also named at in.b.yaml:1`)
	if got := fmt.Sprint(found.Errors); !want.MatchString(got) {
		t.Errorf("the errors are %s; want %s", got, want)
	}
}

// FuzzRead checks that whatever is accepted can be written, and then reads as the same.
func FuzzRead(f *testing.F) {
	f.Add(sample(f))
	for text := range wrongValues {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		state, found := readText(text)
		if len(found.Errors) > 0 {
			return
		}
		written := Format(state)
		if again, found := readText(written); Format(again) != written || len(found.Errors) > 0 {
			t.Errorf("Read(%q) = %q, %v; want the same text", written, Format(again), found.Errors)
		}
	})
}
