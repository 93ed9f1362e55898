//go:build processes

package schemaformats

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/protobuf"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/test/suite"
)

// randomMessage mixes nested messages, enums and both spellings of maps. Field 1 is named after the message.
func randomMessage(r *rand.Rand, name string, depth int) string {
	parts := []string{fmt.Sprintf("optional int32 in_%s = 1;", name)}
	for n := range r.IntN(1 + 3*depth) {
		switch n += 2; r.IntN(6) {
		case 0:
			parts = append(parts, fmt.Sprintf("map<string, %s> m%d = %[2]d;", name, n))
		case 1:
			parts = append(parts, fmt.Sprintf("repeated S%dEntry s%[1]d = %[1]d;", n), fmt.Sprintf(
				"message S%dEntry { option map_entry = true; optional int32 key = 1; optional bool value = 2; }", n))
		case 2:
			parts = append(parts, fmt.Sprintf("enum E%d { V%d = 0; }", n, r.IntN(3)))
		default:
			parts = append(parts, randomMessage(r, fmt.Sprint(name, n), depth-1))
		}
	}
	r.Shuffle(len(parts), reflect.Swapper(parts))
	return fmt.Sprintf("message %s { %s }", name, strings.Join(parts, " "))
}

// compareProtobuf checks that Wire finds each message at the same position in the sent and the served text.
// It also checks that Kalda reads and writes Wire's positions, in every text that a registry may store.
func compareProtobuf(t *testing.T, ask oracle) {
	r := rand.New(rand.NewPCG(uint64(cmp.Or(*suite.SeedFlag, 1)), 0))
	texts := readLines(t, "testdata/protobuf.txt")
	corners := len(texts)
	for range suite.Rounds(2000, 150) {
		texts = append(texts, fmt.Sprintf(`syntax = "proto%d"; package p; %s %s`,
			2+r.IntN(2), randomMessage(r, "A", 2), randomMessage(r, "B", 1)))
	}
	parse := func(text string) schema.Schema {
		s, err := protobuf.Parse(schema.Source{Text: text})
		if err != nil {
			t.Fatalf("%v in %s", err, text)
		}
		return s
	}
	const forms = 4
	var questions []question
	for _, text := range texts {
		s := parse(text)
		descriptor := parse(s.(interface{ Serialized() string }).Serialized())
		for _, form := range [forms]string{text, s.Canonical(), s.Normalized(), descriptor.Canonical()} {
			questions = append(questions, question{Text: form})
		}
	}
	answers, paths := ask(t, questions), 0
	for i, a := range answers {
		text := questions[i].Text
		switch {
		case a.Refusal != "":
			t.Errorf("Wire refuses %s: %s", text, a.Refusal)
		case i%forms == 0 && !reflect.DeepEqual(a.Paths, answers[i+1].Paths):
			t.Fatalf("the positions differ between %s and %s", text, questions[i+1].Text)
		case i/forms >= corners:
			checkPaths(t, parse(text), a.Paths)
			paths += len(a.Paths)
		}
	}
	t.Log(len(texts), "schemas,", paths, "index paths")
	checkKnownRefusals(t, ask)
}

func checkPaths(t *testing.T, s schema.Schema, paths map[string][]int64) {
	for name, path := range paths {
		if slices.Equal(path, []int64{0}) {
			path = nil
		}
		want := binary.AppendVarint(nil, int64(len(path)))
		for _, index := range path {
			want = binary.AppendVarint(want, index)
		}
		want = append(want, 8, 42)
		member := fmt.Sprintf(`{"in_%s":42`, name[strings.LastIndex(name, ".")+1:])
		if got, err := s.Decode(nil, want); !strings.HasPrefix(string(got), member) {
			t.Fatalf("%s at %v is read as %s, %v in:\n%s", name, path, got, err, s.Canonical())
		}
		if got, err := s.Encode(nil, []byte(member+"}"), name); !bytes.Equal(got, want) {
			t.Fatalf("%s at %v is written as %v, %v in:\n%s", name, path, got, err, s.Canonical())
		}
	}
}

// checkKnownRefusals checks the flaws that Kalda accepts only in a subject that has one already.
func checkKnownRefusals(t *testing.T, ask oracle) {
	var questions []question
	for _, text := range readLines(t, "testdata/only-wire-accepts.txt") {
		questions = append(questions, question{Text: text})
	}
	// Kalda cannot read this even if it is stored, so Confluent's registry must not be able to store it.
	invalidKey := question{Text: `syntax = "proto3"; message A { map<double, A> m = 1; }`}
	answers := ask(t, append(questions, invalidKey))
	if answers[len(questions)].Refusal == "" {
		t.Errorf("Wire accepts %s", invalidKey.Text)
	}
	for i, a := range answers[:len(questions)] {
		if _, err := protobuf.Parse(schema.Source{Text: questions[i].Text, Stored: true}); err != nil {
			t.Errorf("%s cannot be taken over: %v", questions[i].Text, err)
		}
		if _, err := protobuf.Parse(schema.Source{Text: questions[i].Text}); err == nil || a.Refusal != "" {
			t.Errorf("%s is no difference: Kalda says %v, and Wire %q", questions[i].Text, err, a.Refusal)
		}
	}
}
