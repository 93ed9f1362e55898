//go:build processes

package avro

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/avro"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
	"github.com/kalda/kalda/test/suite"
)

// TestAvro compares validity, canonical texts and the verdicts in both directions. It generates pairs until
// -rounds of them are valid, so the invalid ones come on top, as do the corners that the generator does not
// reach.
func TestAvro(t *testing.T) {
	e := suite.New(t)
	env, err := e.CompileJava("avro", e.Path("avro/Oracle.java"))
	suite.Must(t, err)

	var pairs []string
	var ours [][4]string
	rounds, counts := suite.Rounds(10_000, 2000), map[string]int{}
	for seed := uint64(cmp.Or(*suite.SeedFlag, 1)) << 32; len(pairs)-counts["NONE"] < rounds; seed++ {
		if counts["NONE"] > 100+rounds {
			t.Fatal("most schemas are invalid")
		}
		first, second := schemagen.Avro(seed, 0), schemagen.Avro(seed, 1)
		if first != second {
			answers := answer(t, first, second)
			pairs, ours = append(pairs, first+"\t"+second), append(ours, answers)
			counts[withoutReason(answers[2])]++
		}
	}
	t.Log(len(pairs), "pairs; verdicts in one direction:", counts)
	for _, text := range readLines(t, "testdata/only-java-refuses.txt") { // The specification allows them.
		_, err := avro.Parse(schema.Source{Text: text})
		suite.Must(t, err)
		pairs, ours = append(pairs, text+"\t"+text), append(ours, [4]string{"INVALID", "INVALID", "NONE", "NONE"})
	}
	for _, text := range readLines(t, "testdata/corners.txt") {
		pairs, ours = append(pairs, text+"\t"+text), append(ours, answer(t, text, text))
	}
	if min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]) < rounds/4 {
		t.Error("one verdict is too rare")
	}

	in, out := filepath.Join(e.Work, "pairs"), filepath.Join(e.Work, "answers")
	suite.Must(t, os.WriteFile(in, []byte(strings.Join(pairs, "\n")), 0o644))
	suite.Must(t, e.Run("", env, e.ApacheScript(), "run", "Oracle", in, out))
	lines := readLines(t, out)
	differences := 0
	for i, answers := range ours {
		theirs := strings.Split(lines[i], "\t")
		for j, got := range answers {
			if withoutReason(got) == withoutReason(theirs[j]) {
				continue
			}
			if differences++; differences <= 20 {
				t.Logf("answer %d for %s\nKalda: %s\nJava:  %s", j, pairs[i], got, theirs[j])
			}
			break
		}
	}
	if differences > 0 {
		t.Errorf("%d pairs differ", differences)
	}
}

func readLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	suite.Must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// answer does what Oracle.java does for a line.
func answer(t *testing.T, texts ...string) [4]string {
	answers := [4]string{2: "NONE", 3: "NONE"}
	var valid []schema.Schema
	for i, text := range texts {
		s, err := avro.Parse(schema.Source{Text: text})
		if err != nil {
			answers[i] = "INVALID: " + err.Error()
			continue
		}
		answers[i], valid = s.Canonical(), append(valid, s)
	}
	if len(valid) < 2 {
		return answers
	}
	for i, reader := range valid {
		reasons, err := reader.CheckReads(valid[1-i])
		suite.Must(t, err)
		answers[2+i] = "COMPATIBLE"
		if len(reasons) > 0 {
			answers[2+i] = "INCOMPATIBLE: " + reasons[0]
		}
	}
	return answers
}

func withoutReason(answer string) string {
	if word, _, _ := strings.Cut(answer, ":"); word == "INVALID" || word == "INCOMPATIBLE" {
		return word
	}
	return answer
}
