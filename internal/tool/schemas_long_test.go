//go:build long

package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/embed"
)

func TestSchemas_WithTheProfilesRegistry(t *testing.T) {
	cluster, dir := embed.Kafka(t, embed.SchemaRegistry()), t.TempDir()
	profile := "bootstrap.servers=" + cluster.Addr() + "\nschema.registry.url=" + cluster.SchemaRegistryURLs()[0]
	for name, text := range map[string]string{
		"long.avsc":   `{"type": "record", "name": "A", "fields": [{"name": "id", "type": "long"}]}`,
		"int.avsc":    `{"type": "record", "name": "A", "fields": [{"name": "id", "type": "int"}]}`,
		"list.avsc":   `{"type": "array", "items": "A"}`,
		"money.proto": `syntax = "proto3"; message Money { int64 cents = 1; }`,
		"pay.proto":   `syntax = "proto3"; import "m.proto"; message Pay { Money amount = 1; }`,
		"name.json":   `{"type": "object"}`,
		"ref.json":    `{"type": "object", "properties": {"a": {"$ref": "name.json"}}}`,
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for _, c := range [][2]string{
		{"schemas check t-value DIR/long.avsc", "t-value has no version yet"},
		{"schemas register t-value DIR/long.avsc", "Registered the schema in t-value: version 1, id 1."},
		{"schemas register t-value DIR/long.avsc", "t-value already has the schema: version 1, id 1."},
		{"schemas check t-value DIR/long.avsc", "compatible with t-value at the level BACKWARD"},
		{"schemas check t-value DIR/int.avsc --json", `"is_compatible": false`},
		{"schemas register t-value DIR/int.avsc", "int cannot read the writer's long"},
		{"schemas register list DIR/list.avsc --reference A=t-value@1", "Registered"},
		{"schemas register money DIR/money.proto", "Registered"},
		{"schemas register pay DIR/pay.proto", "no reference has this name"},
		{"schemas register pay DIR/pay.proto --reference m.proto=money", "Registered"},
		{"schemas register a/b DIR/name.json", "Registered"},
		{"schemas register ref DIR/ref.json --reference name.json=a/b", "Registered"},
		{"schemas show pay", "m.proto=money@1"},
		{"schemas show --id 2 --raw", `"items":"A"`},
		{"schemas list r", "COMPATIBILITY\nref      1        6   JSON  BACKWARD\n"},
		{"completion --words schemas show m", "money\n"},
		{`produce t {"id":7} --encode`, "Wrote 1 record"},
		{`produce t plain`, "Wrote 1 record"},
		{"consume t -n 2 --decode", "{\"id\":7}\nplain\n"},
		{"consume t -n 1", "\x00\x00\x00\x00\x01\x0e\n"},
	} {
		got := runWithProfile(t, profile, strings.ReplaceAll(c[0], "DIR", dir))
		if !strings.Contains(got, c[1]) || strings.Contains(got, "no effect") {
			t.Errorf("%s printed %q; want %q, and no warning about the profile", c[0], got, c[1])
		}
	}
}
