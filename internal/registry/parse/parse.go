// Package parse chooses the parser for a schema's language.
package parse

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/registry/avro"
	"github.com/kalda/kalda/internal/registry/jsonschema"
	"github.com/kalda/kalda/internal/registry/protobuf"
	"github.com/kalda/kalda/internal/registry/schema"
)

// Schema parses a schema. An empty type means Avro, as in Confluent's API.
func Schema(language schema.Type, source schema.Source) (schema.Schema, error) {
	source.Text = strings.TrimPrefix(source.Text, "\ufeff") // Editors on Windows add a byte order mark.
	switch language {
	case schema.Avro, "":
		return avro.Parse(source)
	case schema.Protobuf:
		return protobuf.Parse(source)
	case schema.JSON:
		return jsonschema.Parse(source)
	}
	return nil, fmt.Errorf("the schema type %.100q is none of AVRO, PROTOBUF and JSON", language)
}
