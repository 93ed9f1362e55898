package schemas

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/tool/opt"
)

const maxSchemaBytes = 16 << 20

// readCandidate takes the words SUBJECT FILE, and returns the schema that they and the options describe.
func (c *command) readCandidate(ctx context.Context, words []string) (s client.Candidate, err error) {
	if len(words) != 2 || words[0] == "" {
		return s, opt.Errorf("expected %s SUBJECT FILE", c.Positional[0])
	}
	file := words[1]
	if s.Text, err = c.readText(file); err != nil {
		return s, err
	}
	if s.Type, err = languageOf(c.ValueOr("type", ""), file, s.Text); err != nil {
		return s, err
	}
	for _, text := range c.AllValues("reference") {
		r, err := parseReference(text)
		if err != nil {
			return s, opt.Errorf("--reference %s: %v", printable.Name(text), err)
		}
		if slices.ContainsFunc(s.References, func(other client.Reference) bool { return other.Name == r.Name }) {
			return s, opt.Errorf("--reference names %s twice", printable.Name(r.Name))
		}
		// This gives "latest" its number, which not all servers do, and names a reference that is missing.
		found, err := c.registry.Version(ctx, r.Subject, r.Version)
		if err != nil {
			return s, fmt.Errorf("--reference %s: %w", printable.Name(text), err)
		}
		r.Version = found.Version
		s.References = append(s.References, r)
	}
	return s, nil
}

func (c *command) readText(file string) (string, error) {
	in, name := c.In, "standard input"
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in, name = f, file
	}
	data, err := io.ReadAll(io.LimitReader(in, maxSchemaBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxSchemaBytes {
		return "", fmt.Errorf("%s has more than %d bytes", name, maxSchemaBytes)
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	if strings.TrimSpace(text) == "" {
		return "", fmt.Errorf("%s is empty", name)
	}
	return text, nil
}

// languageOf returns the language that --type gives, or that a file's name or text leaves no doubt about.
// It does not guess: {"type": "string"} is valid in two languages, and means different bytes in each.
func languageOf(option, file, text string) (schema.Type, error) {
	if option != "" {
		language := schema.Type(strings.ToUpper(option))
		if !slices.Contains([]schema.Type{schema.Avro, schema.JSON, schema.Protobuf}, language) {
			return "", opt.Errorf("--type must be avro, json or protobuf, not %q", option)
		}
		return language, nil
	}
	var top map[string]any
	_ = json.Unmarshal([]byte(text), &top) // Any other text leaves it empty.
	switch extension := strings.ToLower(filepath.Ext(file)); {
	case extension == ".avsc":
		return schema.Avro, nil
	case extension == ".proto":
		return schema.Protobuf, nil
	case top["type"] == "record" || top["type"] == "enum" || top["type"] == "fixed":
		return schema.Avro, nil
	case top["$schema"] != nil || top["type"] == "object":
		return schema.JSON, nil
	}
	return "", opt.Errorf("cannot tell the schema's language; add --type avro, --type json or --type protobuf")
}

// parseReference reads NAME=SUBJECT[@VERSION]. A subject may hold colons, as that of a context does.
func parseReference(text string) (r client.Reference, err error) {
	r.Name, r.Subject, _ = strings.Cut(text, "=")
	r.Version = client.Latest
	if at := strings.LastIndex(r.Subject, "@"); at >= 0 {
		r.Version, err = parseVersion(r.Subject[at+1:])
		r.Subject = r.Subject[:at]
	}
	if r.Name == "" || r.Subject == "" {
		return r, opt.Errorf("expected NAME=SUBJECT or NAME=SUBJECT@VERSION")
	}
	return r, err
}
