//go:build processes

package parsers

import (
	"cmp"
	"encoding/base64"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// refused stands for any error.
const refused = "(refused)"

// question is one input. Its fields are a kind that Parsers.java knows, and that kind's arguments.
type question struct {
	fields []string
	kalda  string
	warned bool                   // Kalda says that Java refuses the input, and Java must
	accept func(java string) bool // whether another answer than Kalda's is right too; may be nil
}

func TestParsers(t *testing.T) {
	count := 10000
	if testing.Short() {
		count = 1000
	}
	g := &generator{rand.New(rand.NewPCG(uint64(cmp.Or(*suite.SeedFlag, 1)), 0)), t, t.TempDir()}
	var questions []question
	for range count {
		questions = append(questions, g.mappingRules(), g.kerberosRules(), g.jaasFile(), g.jaasInline())
	}
	questions = slices.Concat(questions, g.kafkaKeys(), g.zooKeeperKeys())
	type tally struct{ same, bothRefuse, closed, warned, wrong int }
	tallies := map[string]*tally{}
	for i, java := range askJava(t, questions) {
		q := questions[i]
		if tallies[q.fields[0]] == nil {
			tallies[q.fields[0]] = &tally{}
		}
		switch n := tallies[q.fields[0]]; {
		case java == refused && q.kalda == refused:
			n.bothRefuse++
		case java == refused && q.warned:
			n.warned++
		case java == q.kalda && !q.warned:
			n.same++
		case q.accept != nil && q.accept(java):
			n.closed++
		default:
			if n.wrong++; n.wrong <= 10 {
				t.Errorf("%+q\nJava:  %+q\nKalda: %+q", q.fields, java, q.kalda)
			}
		}
	}
	for kind, n := range tallies {
		t.Logf("%s: %+v", kind, *n)
		if n.same*10 < n.bothRefuse+n.closed {
			t.Errorf("%s: too few inputs are valid", kind)
		}
	}
}

func askJava(t *testing.T, questions []question) []string {
	var in strings.Builder
	for _, q := range questions {
		for _, field := range q.fields {
			in.WriteString(base64.StdEncoding.EncodeToString([]byte(field)) + ",")
		}
		in.WriteString("\n")
	}
	e := suite.New(t)
	kafka, errKafka := e.Jars(launch.LatestKafka)
	zooKeeper, err := e.Jars("zookeeper")
	suite.Must(t, errKafka, err)
	dir := e.Work
	cmd := exec.CommandContext(t.Context(), "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dlog4j2.level=OFF", "-cp", kafka+"/*:"+zooKeeper+"/*", "Parsers.java", dir)
	cmd.Stdin = strings.NewReader(in.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out[max(0, len(out)-4000):])
	}
	text, err := os.ReadFile(dir + "/answers")
	answers := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if err != nil || len(answers) != len(questions) {
		t.Fatalf("%d answers to %d questions: %v", len(answers), len(questions), err)
	}
	for i, line := range answers {
		answer, err := base64.StdEncoding.DecodeString(line)
		if err != nil {
			t.Fatal(err)
		}
		answers[i] = string(answer)
	}
	return answers
}

type generator struct {
	*rand.Rand
	t   *testing.T
	dir string
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// repeat joins from least to most generated parts.
func (g *generator) repeat(least, most int, separator string, part func() string) string {
	parts := make([]string, least+g.IntN(most-least+1))
	for i := range parts {
		parts[i] = part()
	}
	return strings.Join(parts, separator)
}

// mistype inserts or deletes one character in every fourth text.
func (g *generator) mistype(text, characters string) string {
	runes, choices := []rune(text), []rune(characters)
	if g.IntN(4) > 0 || len(runes) == 0 {
		return text
	}
	at := g.IntN(len(runes))
	if g.IntN(2) == 0 {
		return string(runes[:at]) + string(runes[at+1:])
	}
	return string(runes[:at]) + string(choices[g.IntN(len(choices))]) + string(runes[at:])
}

func (g *generator) file(text string) string {
	path := g.dir + "/input"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
	return path
}
