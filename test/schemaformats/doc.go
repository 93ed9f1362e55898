// Package schemaformats compares the registry's handling of Protobuf and JSON Schema with the parsers that
// Confluent's registry uses: Square's Wire and everit. Its suite is schema-formats of test/run.
package schemaformats
