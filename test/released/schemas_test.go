//go:build long

package released

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/embed"
)

const (
	avroSchema = `{"schema":"{\"type\":\"record\",\"name\":\"Order\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"}]}"}`
	textSchema = `{"schema":"\"string\""}`
)

// registryWrites fill the recorded registry. Each line has a method, a path and an optional body.
const registryWrites = `POST /subjects/avro/versions ` + avroSchema + `
POST /subjects/referrer/versions {"schema":"[\"null\",\"Order\"]","references":[{"name":"Order","subject":"avro","version":1}]}
POST /subjects/json/versions {"schemaType":"JSON","schema":"{\"type\":\"string\"}","metadata":{"properties":{"owner":"alice"}}}
POST /subjects/protobuf/versions {"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message Order { int64 id = 1; }"}
POST /subjects/:.other:text/versions ` + textSchema + `
POST /subjects/deleted/versions {"schema":"\"int\""}
DELETE /subjects/deleted
PUT /config {"compatibility":"FULL"}
PUT /config/avro {"compatibility":"FORWARD"}
PUT /config/referrer {"defaultMetadata":{"properties":{"team":"shop"}},"compatibilityPolicy":"LENIENT"}
PUT /config/:.__GLOBAL: {"compatibility":"BACKWARD"}
PUT /mode/json {"mode":"READONLY"}`

// registryRequests cover every route. They first read what the release has written, and then change it.
const registryRequests = `GET /
GET /contexts
GET /contexts/.other/subjects/text/versions/1
GET /v1/metadata/id
GET /v1/metadata/version
GET /schemas
GET /schemas/types
GET /schemas/guids/GUID
GET /schemas/ids/1
GET /schemas/ids/1?fetchMaxId=true
GET /schemas/ids/1/schema
GET /schemas/ids/1/subjects
GET /schemas/ids/1/versions
GET /subjects
GET /subjects?deleted=true
GET /subjects/json/metadata?key=owner&value=alice
GET /subjects/avro/versions
GET /subjects/deleted/versions?deleted=true&deletedAsNegative=true
GET /subjects/referrer/versions/1?format=resolved
GET /subjects/protobuf/versions/1
GET /subjects/avro/versions/latest/schema
GET /subjects/avro/versions/1/referencedby
GET /config
GET /config/avro
GET /config/referrer
GET /config/:.__GLOBAL:
GET /mode
GET /mode/json
POST /subjects/avro ` + avroSchema + `
POST /compatibility/subjects/avro/versions ` + avroSchema + `
POST /compatibility/subjects/avro/versions/1 ` + textSchema + `
POST /subjects/added/versions ` + textSchema + `
DELETE /subjects/added/versions/1
DELETE /subjects/protobuf
PUT /config {"compatibility":"NONE"}
PUT /config/avro {"compatibility":"NONE"}
DELETE /config/avro
DELETE /config
PUT /mode {"mode":"READWRITE"}
PUT /mode/json {"mode":"READWRITE"}
DELETE /mode/json
DELETE /mode`

// callRegistry repeats a request until it succeeds, and returns the answer.
func callRegistry(t *testing.T, url, line string) (answer string) {
	t.Helper()
	method, rest, _ := strings.Cut(line, " ")
	path, content, _ := strings.Cut(rest, " ")
	status := 0
	eventually(t, func() error {
		status, answer = requestWithBody(method, url+path, content)
		if status == 0 || status >= http.StatusInternalServerError {
			return fmt.Errorf("%s: %d %s", line, status, answer)
		}
		return nil
	})
	if status != http.StatusOK {
		t.Errorf("%s: %d %s", line, status, answer)
	}
	return strings.TrimSpace(answer)
}

func recordSchemas(t *testing.T, r release) {
	dir := t.TempDir()
	node := embed.Kafka(t, embed.Dir(dir), embed.SchemaRegistry())
	for line := range strings.SplitSeq(registryWrites, "\n") {
		callRegistry(t, node.SchemaRegistryURLs()[0], line)
	}
	check(t, node.Close())
	recordFolder(t, "schemas.zip", dir)

	url := startRecordedRegistry(t, r)
	guid := findAll(`"guid":"([^"]+)"`, callRegistry(t, url, "GET /subjects/avro/versions/1"))[0]
	var exchanges []string
	for i, line := range strings.Split(strings.Replace(registryRequests, "GUID", guid, 1), "\n") {
		answer := callRegistry(t, url, line)
		if line == "GET /v1/metadata/version" {
			answer = "{}" // It changes with each release.
		}
		exchanges = append(exchanges, fmt.Sprintf("%02d %s => %s", i, line, answer))
	}
	recordList(t, "schemas.txt", exchanges)
}

func startRecordedRegistry(t *testing.T, r release) (url string) {
	return embed.Kafka(t, embed.Dir(r.unpack(t, "schemas.zip")), embed.SchemaRegistry()).SchemaRegistryURLs()[0]
}

// extendsJSON reports whether two decoded values are equal, except for fields that only got has.
func extendsJSON(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, isObject := got.(map[string]any)
		for name, value := range want {
			if !extendsJSON(fields[name], value) {
				return false
			}
		}
		return isObject
	case []any:
		elements, isArray := got.([]any)
		return isArray && slices.EqualFunc(elements, want, extendsJSON)
	default:
		return got == want
	}
}

func TestSchemasAndRegistryRoutes(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, "0.4.0", func(t *testing.T, r release) {
		if *recording {
			recordSchemas(t, r)
		}
		url := startRecordedRegistry(t, r)
		for _, numbered := range r.list(t, "schemas.txt") {
			_, exchange, _ := strings.Cut(numbered, " ")
			line, recorded, _ := strings.Cut(exchange, " => ")
			answer := callRegistry(t, url, line)
			var got, want any
			check(t, json.Unmarshal([]byte(answer), &got))
			check(t, json.Unmarshal([]byte(recorded), &want))
			if !extendsJSON(got, want) {
				t.Errorf("%s: the answer is %s, and the release's was %s", line, answer, recorded)
			}
		}
	})
}
