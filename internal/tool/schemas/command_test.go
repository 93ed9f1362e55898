package schemas

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/tool/cli"
)

// olderRegistry has the subject s, whose first version refuses every schema. It compares a schema with only
// one version at a time, and gives no reasons.
func olderRegistry(w http.ResponseWriter, r *http.Request) {
	reply, found := map[string]string{
		"GET /subjects":                                  `["s", "gone"]`,
		"GET /subjects/s/versions":                       `[1, 2]`,
		"GET /subjects/s/versions/latest":                `{"version": 2, "id": 7, "schema": "a\u001b[2J"}`,
		"GET /config":                                    `{"compatibilityLevel": "FULL_TRANSITIVE"}`,
		"POST /compatibility/subjects/s/versions/1":      `{"is_compatible": false}`,
		"POST /compatibility/subjects/s/versions/latest": `{"is_compatible": true}`,
	}[r.Method+" "+r.URL.Path]
	switch {
	case r.Header.Get("Authorization") != "":
		http.Error(w, `{"message": "got a login"}`, http.StatusTeapot)
	case !found:
		http.Error(w, `{"error_code": 40401, "message": "absent\n"}`, http.StatusNotFound)
	default:
		io.WriteString(w, reply)
	}
}

func TestRun_WithAnotherRegistry(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(olderRegistry))
	defer server.Close()
	profile := filepath.Join(t.TempDir(), "profile.properties")
	content := "schema.registry.url=" + server.URL + "/own\nbasic.auth.user.info=a:b"
	if err := os.WriteFile(profile, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		line, input string
		code        int
		want        string
	}{
		{"list", "", 0, "COMPATIBILITY\ns        2        7   AVRO  FULL_TRANSITIVE\n"},
		{"show s", "", 0, `a\x1b[2J`},
		{"show none", "", 1, `subject none: the schema registry answered 40401: absent\n`},
		{"check s - --type avro", `"int"`, 2, "incompatible with s at the level FULL_TRANSITIVE"},
		{"check new - --type avro", `"int"`, 0, "no version yet"},
		{"check new - --type avro", `"integer"`, 1, "integer"},
		{"check s -", `{"type": "string"}`, 1, "add --type"},
		{"check s - --type avro", " ", 1, "standard input is empty"},
		{"check s - --type avro --reference a=none", "1", 1, "--reference a=none: the schema registry answered"},
		{"check s - --type avro --reference a=s@0", "1", 1, "a version is a number from 1"},
		{"check s - --type avro --reference a=s --reference a=s", "1", 1, "names a twice"},
		{"register s", "", 1, "expected register SUBJECT FILE"},
		{"list --raw", "", 1, "list does not take --raw"},
		{"show s --id 1", "", 1, "expected show SUBJECT"},
		{"delete s", "", 1, "expected list, show, check or register"},
		{"list --command-config " + profile, "", 1, "got a login"},
	} {
		var out strings.Builder
		env := &cli.Env{Name: "schemas", In: strings.NewReader(c.input), Out: &out, Err: &out}
		env.Getenv = func(name string) string { return map[string]string{cli.ProfileVariable: profile}[name] }
		code := env.Run(Run, strings.Fields(c.line+" --schema-registry "+server.URL))
		if code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d and %q; want %d and %q", c.line, code, &out, c.code, c.want)
		}
	}
}

func TestLanguageOf(t *testing.T) {
	for _, c := range []struct {
		option, file, text string
		want               schema.Type
	}{
		{"Json", "a.avsc", "{}", schema.JSON},
		{"", "a.AVSC", `"int"`, schema.Avro},
		{"", "a.proto", "", schema.Protobuf},
		{"", "a.json", `{"type": "record"}`, schema.Avro},
		{"", "a.json", `{"$schema": "x", "type": ["a"]}`, schema.JSON},
		{"", "a.json", `{"type": "array", "items": "int"}`, ""},
		{"xml", "a.avsc", "", ""},
	} {
		if got, err := languageOf(c.option, c.file, c.text); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("languageOf(%+v) = %q, %v", c, got, err)
		}
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add("a.proto=:.context:a@b@3")
	f.Add("a=b")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := parseReference(text)
		if err != nil || r.Version < 0 {
			return
		}
		if again, err := parseReference(fmt.Sprintf("%s=%s@%d", r.Name, r.Subject, r.Version)); again != r {
			t.Errorf("%q gives %+v, and its printed form %+v, %v", text, r, again, err)
		}
	})
}
