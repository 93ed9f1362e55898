//go:build processes

package schemaformats

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

// question is a JSON Schema with values to validate, or without them a Protobuf schema.
type question struct {
	Text   string
	Values []json.RawMessage
}

type answer struct {
	Refusal string
	Paths   map[string][]int64 // the index path of each message
	Valid   []*bool            // for each value; nil if everit fails on it
}

type oracle func(t *testing.T, questions []question) []answer

func TestSchemaFormats(t *testing.T) {
	e := suite.New(t)
	env, err := e.CompileJava("schema-formats", e.Path("schemaformats/FormatsOracle.java"))
	suite.Must(t, err)
	ask := func(t *testing.T, questions []question) []answer {
		var lines bytes.Buffer
		for _, q := range questions {
			suite.Must(t, json.NewEncoder(&lines).Encode(q))
		}
		in, out := filepath.Join(e.Work, "questions"), filepath.Join(e.Work, "answers")
		suite.Must(t, os.WriteFile(in, lines.Bytes(), 0o644))
		suite.Must(t, e.Run("", env, e.ApacheScript(), "run", "FormatsOracle", in, out))
		answers, replies := make([]answer, len(questions)), readLines(t, out)
		for i := range answers {
			suite.Must(t, json.Unmarshal([]byte(replies[i]), &answers[i]))
		}
		return answers
	}
	t.Run("protobuf", func(t *testing.T) { compareProtobuf(t, ask) })
	t.Run("json", func(t *testing.T) { compareJSON(t, ask) })
}

func readLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	suite.Must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}
