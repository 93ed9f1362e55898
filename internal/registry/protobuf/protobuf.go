// Package protobuf parses, prints and compares Protobuf schemas, and converts between their messages and
// JSON.
//
// A schema arrives as .proto text or as a base64 FileDescriptorProto. A descriptor is first printed as text,
// so that both forms pass the same checks and get the same canonical text.
//
// The package calls the phases of bufbuild/protocompile itself. That library's root package would build all
// the standard descriptors whenever the program starts.
package protobuf

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"sync"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"

	"github.com/kalda/kalda/internal/registry/schema"
)

// rootPath is the file name of a schema, which has none of its own.
const rootPath = "default"

// parsed implements schema.Schema.
type parsed struct {
	file      linker.Result
	canonical string
	types     func() typeTable // built on first use

	maxDecodedSize int
}

// Parse parses .proto text or a base64 FileDescriptorProto. Errors in a text name the line and column.
func Parse(source schema.Source) (result schema.Schema, err error) {
	// The library's own driver also turns the panics of its phases into errors.
	defer func() {
		if cause := recover(); cause != nil {
			result, err = nil, fmt.Errorf("the schema cannot be compiled: %v", cause)
		}
	}()
	c, err := newCompiler(source)
	if err != nil {
		return nil, err
	}
	file, err := c.compile(rootPath, source.Text, source.Stored)
	if err != nil {
		return nil, err
	}
	canonical, err := printFile(file.FileDescriptorProto(), false)
	if err != nil {
		return nil, err
	}
	// The registry stores the canonical text, so that must be within the limits too.
	if _, err := prepareText(canonical); err != nil {
		return nil, err
	}
	types := sync.OnceValue(func() typeTable { return newTypeTable(file) })
	limit := cmp.Or(source.MaxDecodedSize, maxValueSize)
	return &parsed{file: file, canonical: canonical, types: types, maxDecodedSize: limit}, nil
}

// Canonical returns the schema without comments, with full type names and sorted options.
func (s *parsed) Canonical() string { return s.canonical }

// Normalized also sorts imports, fields, enum values and ranges. Messages keep their index paths.
func (s *parsed) Normalized() string {
	text, err := printFile(s.file.FileDescriptorProto(), true)
	if err != nil { // A few more empty lines can take it over the size limit.
		return s.canonical
	}
	return text
}

// Serialized returns the base64 FileDescriptorProto that clients ask for with format=serialized.
func (s *parsed) Serialized() string {
	writer := proto.MarshalOptions{Deterministic: true, AllowPartial: true}
	// The only possible error is invalid UTF-8 in a custom option, which printFile has ruled out.
	raw, _ := writer.Marshal(s.file.FileDescriptorProto())
	return base64.StdEncoding.EncodeToString(raw)
}
