package wire

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

type recordedCall struct {
	key, version      int16
	request, response []byte
}

func callsDuringSASL(t testing.TB) (calls []recordedCall) {
	text, err := os.ReadFile("testdata/during_sasl.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if line[0] == '#' {
			continue
		}
		var c recordedCall
		if _, err := fmt.Sscanf(line, "%d %d %x %x", &c.key, &c.version, &c.request, &c.response); err != nil {
			t.Fatalf("Sscanf(%q) = %v; want a key, a version, a request and a response", line, err)
		}
		calls = append(calls, c)
	}
	return calls
}

// errorOrName matches, in JSON, the error codes and the names and ids that the recorded requests use.
var errorOrName = regexp.MustCompile(`"ErrorCode":\d+|"\w+":("n"|7|\[9)`)

// errorsIn returns a response's top-level error code if it has one, and otherwise the error codes and names
// of its items.
func errorsIn(t *testing.T, key, version int16, body []byte) string {
	resp := kmsg.ResponseForKey(key)
	resp.SetVersion(version)
	if err := resp.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	if code := reflect.ValueOf(resp).Elem().FieldByName("ErrorCode"); code.IsValid() && !code.IsZero() {
		return fmt.Sprint(code)
	}
	text, _ := json.Marshal(resp)
	return fmt.Sprint(errorOrName.FindAllString(string(text), -1))
}

func TestRequestsDuringSASLGetApachesError(t *testing.T) {
	withSASL(t, func(t *testing.T, f *fixture) {
		for _, call := range callsDuringSASL(t) {
			c := f.dial()
			c.handshake(1, "PLAIN")
			c.send(frame(call.key, call.version, 2, call.request))
			body := c.readReply(2)
			if isFlexible(call.key, call.version) && call.key != keyApiVersions {
				body = body[1:]
			}
			got, want := errorsIn(t, call.key, call.version, body), errorsIn(t, call.key, call.version, call.response)
			if got != want {
				t.Errorf("%s: got %s, want %s", kmsg.NameForKey(call.key), got, want)
			}
			f.wantClosed(c, "during authentication")
		}
	})
}

// fillLists gives each list of a request one element.
func fillLists(v reflect.Value) {
	if v.Kind() == reflect.Slice && v.CanSet() {
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillLists(v.Index(0))
	} else if v.Kind() == reflect.Struct {
		for _, field := range v.Fields() {
			fillLists(field)
		}
	}
}

func TestEveryVersionOfEveryAPIHasAnErrorResponse(t *testing.T) {
	for key := range int16(maxAPIKey + 1) {
		req := kmsg.RequestForKey(key)
		fillLists(reflect.ValueOf(req).Elem())
		for version := range req.MaxVersion() + 1 {
			req.SetVersion(version)
			got := errorsIn(t, key, version, ErrorResponse(req, kerr.IllegalSaslState).AppendTo(nil))
			// Before v3, DescribeLogDirs has error codes only for directories, and its request names no directories.
			if want := key != int16(kmsg.DescribeLogDirs) || version >= 3; strings.Contains(got, "34") != want {
				t.Errorf("ErrorResponse(%s v%d) has %s; want code 34 among them: %t", kmsg.NameForKey(key), version, got, want)
			}
		}
	}
}
