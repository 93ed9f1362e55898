// Package protobuf parses, prints and compares Protobuf schemas, and converts between their messages and
// JSON.
//
// A schema arrives as .proto text or as a base64 FileDescriptorProto. A descriptor is first printed as text,
// so that both forms pass the same checks. maps.go explains how the messages keep their positions.
//
// The package calls the phases of bufbuild/protocompile itself. That library's root package would build all
// the standard descriptors whenever the program starts.
package protobuf

import (
	"cmp"
	"encoding/base64"
	"strings"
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
	layout    *fileProto // the file's descriptor, with its messages in the positions that records use
	canonical string
	records   func() *position // the messages that a record can name; built on first use
	types     func() typeTable // built on first use

	isDescriptor   bool // The schema did not arrive as text.
	maxDecodedSize int
}

// Parse parses .proto text or a base64 FileDescriptorProto. Errors in a text name the line and column.
func Parse(source schema.Source) (_ schema.Schema, err error) {
	defer recoverCompiler(&err)
	c, err := newCompiler(source)
	if err != nil {
		return nil, err
	}
	file, err := c.compile(rootPath, source.Text, source.Stored)
	if err != nil {
		return nil, err
	}
	layout := layOut(file, source.Text)
	canonical, err := printFile(layout, canonicalStyle)
	if err != nil {
		return nil, err
	}
	// The registry stores the canonical text, so that must be within the limits too.
	if _, err := prepareText(canonical); err != nil {
		return nil, err
	}
	s := &parsed{file: file, layout: layout, canonical: canonical}
	_, s.isDescriptor = decodeBase64(source.Text)
	s.maxDecodedSize = cmp.Or(source.MaxDecodedSize, maxValueSize)
	s.types = sync.OnceValue(func() typeTable { return newTypeTable(file) })
	owner := layout
	if wrapped := wrappedFile(file); wrapped != file {
		owner = layOut(wrapped, c.texts[wrapped.Path()])
	}
	s.records = sync.OnceValue(func() *position { return newPositions(owner, s.types()) })
	return s, nil
}

// layOut returns a copy of the descriptor of a file that was compiled from text, by the rules in maps.go.
func layOut(file linker.Result, text string) *fileProto {
	layout := proto.CloneOf(file.FileDescriptorProto())
	if _, isDescriptor := decodeBase64(text); isDescriptor {
		spellOutEntries(layout)
	} else if !isFormerText(layout, text) {
		moveEntriesLast(layout, isImplied)
	}
	return layout
}

// isFormerText reports whether text is what Kalda 0.4.0 printed for a file, or that text printed again.
func isFormerText(file *fileProto, text string) bool {
	former, _ := printFile(file, plainStyle)
	return strings.ReplaceAll(former, "e+", "e") == strings.ReplaceAll(text, "e+", "e")
}

// Canonical returns the schema without comments, with full type names and sorted options.
func (s *parsed) Canonical() string { return s.canonical }

// Structure implements schema.Structured. It is the same for both spellings of a map, unless they make a
// position name different messages.
func (s *parsed) Structure() string { return s.print(s.layout, plainStyle) }

// FormerText returns the text that Kalda 0.4.0 stored for the schema.
func (s *parsed) FormerText() string { return s.print(s.file.FileDescriptorProto(), plainStyle) }

// Normalized also sorts imports, fields, enum values and ranges. Every map becomes map<K, V>, because a Java
// serializer that asks for normalization counts no entry types. The sender of a descriptor still counts them,
// so they stay if a position would otherwise name another message.
func (s *parsed) Normalized() string {
	layout := s.normalLayout()
	if s.isDescriptor && !proto.Equal(layout, s.layout) {
		return s.print(s.layout, style{normalize: true, spellsEntries: true})
	}
	return s.print(layout, normalStyle)
}

// LooseStructure implements schema.LooselyStructured. Confluent's registry removes the entry types of a
// descriptor too, and its sender must still find the version that was stored there.
func (s *parsed) LooseStructure() string { return s.print(s.normalLayout(), normalStyle) }

func (s *parsed) normalLayout() *fileProto {
	layout := proto.CloneOf(s.layout)
	moveEntriesLast(layout, isEntry)
	return layout
}

func (s *parsed) print(file *fileProto, style style) string {
	text, err := printFile(file, style)
	if err != nil { // A few more empty lines can take it over the size limit.
		return s.canonical
	}
	return text
}

// Serialized returns the base64 FileDescriptorProto that clients ask for with format=serialized.
func (s *parsed) Serialized() string {
	file := proto.CloneOf(s.layout)
	takeOptions(file, anyOption) // A client's library would try to interpret them.
	nameEntries(file)
	writer := proto.MarshalOptions{Deterministic: true, AllowPartial: true}
	// The only possible error is invalid UTF-8 in a custom option, which printFile has ruled out.
	raw, _ := writer.Marshal(file)
	return base64.StdEncoding.EncodeToString(raw)
}
