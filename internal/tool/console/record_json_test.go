package console

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func readAllJSON(text string) (records []*kgo.Record, err error) {
	err = readJSONRecords(strings.NewReader(text), func(r *kgo.Record) error {
		records = append(records, r)
		return nil
	})
	return records, err
}

var jsonInputs = []struct{ text, values, err string }{
	{text: "\ufeff{\"value\":\"a\"}\r\n\r\n{\"value\":\"b\"}", values: "a|b|"},
	{text: "{\n \"value\": \"}\\\"\"\n}\n{\n \"value\": \"{\"\n}\n", values: `}"|{|`},
	{text: "[\n{\"value\":\"a\"},\n{\"value_base64\":\"/w\"}\n]\n[]", values: "a|\xff|"},
	{text: `{"value": {"id": 12345678901234567890.0}}`, values: `{"id":12345678901234567890.0}|`},
	{text: `{"value":"\ud83d\uDE00\ufffd\\ud800"}`, values: "😀\ufffd\\ud800|"},
	{text: `{"value":"\udc80"}`, err: "half of a surrogate pair"},
	{text: "{\"value\":\"a\"}\n\n{\"Value\":1}", values: "a|", err: `line 3: unknown field "Value"`},
	{text: "\n[\n\n{\"key\":\"k\"}]", err: `line 4: the field "value" is missing`},
	{text: `{"value":"a","value":"b"}`, err: "already set"},
	{text: `{"value":"a","value_base64":""}`, err: "both value and value_base64"},
	{text: `{"value_base64":"a-b_"}`, err: "standard Base64"},
	{text: `{"value":"a","headers":{"h":"v"}}`, err: "must be a list"},
	{text: `{"value":"a","headers":[{"value":"v"}]}`, err: "header 1 has no key"},
	{text: "{\"value\":\"\xe9\"}", err: "line 1 is not UTF-8"},
	{text: `{"value":"a"`, err: "before all brackets are closed"},
	{text: `null`, err: "expected an object"},
}

func TestReadJSONRecords(t *testing.T) {
	for _, c := range jsonInputs {
		records, err := readAllJSON(c.text)
		var values strings.Builder
		for _, r := range records {
			fmt.Fprintf(&values, "%s|", r.Value)
		}
		if values.String() != c.values || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%q: got %q, %v; want %q, %s", c.text, &values, err, c.values, c.err)
		}
	}
}

// FuzzJSONRecords takes its input both as JSON and as the bytes of a record.
func FuzzJSONRecords(f *testing.F) {
	for _, c := range jsonInputs {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		records, _ := readAllJSON(text)
		headers := []kgo.RecordHeader{{Key: text}, {Key: text, Value: []byte{}}, {Value: []byte(text)}}
		records = append(records, &kgo.Record{Key: []byte(text), Headers: headers}, &kgo.Record{Value: []byte(text)})
		var out bytes.Buffer
		for _, r := range records {
			if err := (recordJSONFormatter{}).write(&out, r); err != nil {
				t.Fatal(err)
			}
		}
		if again, err := readAllJSON(out.String()); err != nil || !reflect.DeepEqual(again, records) {
			t.Errorf("the records change when they are read from %s: %v", &out, err)
		}
	})
}

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 3, 8, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"7d": "2026-03-01T11:00:00Z", "-15m": "2026-03-08T10:45:00Z", "1h30m": "2026-03-08T09:30:00Z",
		"2026-03-01": "2026-02-28T23:00:00Z", "2026-03-01 14:30": "2026-03-01T13:30:00Z",
		"2026-03-01T14:30:00.25Z": "2026-03-01T14:30:00.25Z", "2026-03-01T14:30-0200": "2026-03-01T16:30:00Z",
		"1772375400000": "2026-03-01T14:30:00Z",
		"1772375400":    "", "15": "", "01/03/2026": "", "": "",
	} {
		got, err := parseTime(text, now)
		if (err != nil) != (want == "") || err == nil && got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
}
