// Package schema defines what the registry, the console and the tools need of a schema, in any language.
// The packages avro, protobuf and jsonschema implement it. None of them reads a file or opens a connection.
package schema

import "errors"

// Type names a schema language as Confluent's API does.
type Type string

// The three schema languages.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// ErrLimit is wrapped by the errors for a schema or value that is too large, too deep or too costly.
var ErrLimit = errors.New("limit exceeded")

// Violation is the first place at which a schema breaks a rule that holds only for new schemas.
type Violation struct {
	Rule string
	Err  error
}

// Violations is the error for a schema that would be accepted if it were stored. It is not empty, and has
// each rule once. A parser need not use it; the registry then treats all its checks as one rule.
type Violations []Violation

func (v Violations) Error() string { return v[0].Err.Error() }
func (v Violations) Unwrap() error { return v[0].Err }

// Source is the text of a schema, with the texts that it refers to.
type Source struct {
	Text string
	// Imports holds the direct and indirect references. Each comes after those that it refers to itself.
	Imports []Import
	// Stored is true if a registry has already accepted the text. It is then parsed as leniently as Confluent's
	// server parses its stored schemas, which may have invalid names or defaults.
	Stored bool
	// MaxDecodedSize, unless it is 0, replaces the default limit on the bytes that a payload may expand to.
	MaxDecodedSize int
}

// Import is a schema that another refers to.
type Import struct {
	Name string // Avro's full name, Protobuf's import path, or the target of a $ref
	Text string
}

// Schema is a parsed schema. It is safe for concurrent use.
type Schema interface {
	// Canonical returns the text that the registry stores.
	Canonical() string
	// Normalized returns the text that takes its place when a request or a setting asks for normalization.
	Normalized() string
	// CheckReads returns the reasons why this schema cannot read data that was written with writer, or none.
	// An error means that there is no verdict.
	CheckReads(writer Schema) (reasons []string, err error)
	// Decode appends the JSON form of a payload to dst. The payload is what follows the schema's id in a key or
	// value, so for Protobuf it starts with the index path of its message.
	Decode(dst, payload []byte) ([]byte, error)
	// Encode appends the payload for a JSON value to dst. It accepts whatever Decode returns. For Protobuf,
	// message names the type, and is empty for the first one in the file.
	Encode(dst, value []byte, message string) ([]byte, error)
}

// Selective is a Schema that decodes a few fields of a value faster than all of them.
type Selective interface {
	// DecodeFields is Decode, but may leave out the members of the outermost object that are not among the
	// names. It refuses the same payloads, except that what it leaves out counts less toward the size limit.
	// Without names, it leaves out nothing.
	DecodeFields(dst, payload []byte, names []string) ([]byte, error)
}

// Lenient is a Schema for which compatibilityPolicy=LENIENT allows more changes.
type Lenient interface {
	// CheckReadsLeniently is CheckReads under that policy.
	CheckReadsLeniently(writer Schema) (reasons []string, err error)
}

// Structured is a Schema whose canonical text can differ from that of an equal one.
type Structured interface {
	// Structure returns a text that exactly the equal schemas share. It includes the types that the schema
	// takes from its references, and is never stored.
	Structure() string
}

// LooselyStructured is a Schema in which Confluent's normalization removes more differences than Kalda's.
// Normalized cannot follow it, because a schema must keep the text, and thus the id, that it was stored with.
type LooselyStructured interface {
	// LooseStructure is like Structure, but ignores those differences too.
	LooseStructure() string
}
