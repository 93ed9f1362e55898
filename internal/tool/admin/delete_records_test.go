package admin

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The expected errors are those of Apache Kafka 4.4.0's tool, with the file and line added.
func TestParseDeletionOffsets(t *testing.T) {
	for text, want := range map[string]string{
		`[1,]`:                          "The input string is not a valid JSON: plan.json:1: trailing comma before ']'",
		`{"version":1}`:                 "plan.json:1: Missing partitions field",
		`{"version":2,"partitions":[]}`: "plan.json:1: Not supported version field value 2",
		`{"partitions":[{"topic":"foo","offset":3}]}`:                        "plan.json:1: No such field exists: `partition`",
		`{"partitions":[{"topic":"foo","partition": "x","offset":3}]}`:       "plan.json:1: Expected `Integer` value, received \"x\"",
		`{"partitions":[{"topic":"foo","partition":3000000000,"offset":3}]}`: "plan.json:1: Expected `Integer` value, received 3000000000",
		`{"partitions":[{"topic":"a","partition":0,"offset":3},{"topic":"a","partition":0,"offset":5}]}`: "plan.json:1: " +
			"Offset json file contains duplicate topic partitions: a-0",
		`{"version":1,"partitions":[]}`: "",
	} {
		_, err := readDeletions(t, io.Discard, text)
		if got := ""; err != nil {
			got = err.Error()
			if got != want {
				t.Errorf("%s: %q, want %q", text, got, want)
			}
		} else if want != "" {
			t.Errorf("%s was accepted", text)
		}
	}
	got, err := readDeletions(t, io.Discard, `{"partitions":[{"topic":"a","partition":2,"offset":-1}]}`)
	if o, ok := got.Lookup("a", 2); err != nil || !ok || o.At != -1 {
		t.Errorf("readDeletions() = %v, %v; want the offset -1 for a-2, nil", got, err)
	}
}

func readDeletions(t *testing.T, warnings io.Writer, text string) (kadm.Offsets, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("plan.json", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := readPlanFile(warnings, "plan.json")
	if err != nil {
		return nil, err
	}
	return parseDeletionOffsets(file)
}

func TestPlanFile_WarnsOfUnknownFields(t *testing.T) {
	var warnings strings.Builder
	_, err := readDeletions(t, &warnings, "\ufeff{\"partitions\":[],\r\n\"Partitions\":[]}")
	if err != nil || !strings.HasPrefix(warnings.String(), `WARN plan.json:2: ignoring the field "Partitions"`) {
		t.Errorf(`readDeletions() = %v and warns %q; want nil, and a warning about "Partitions" at plan.json:2`,
			err, &warnings)
	}
}
