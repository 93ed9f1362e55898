package protobuf

import (
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The compiler cannot be interrupted, so the limits of a schema bound each input that multiplies its work.
const (
	maxFileSize     = 2 << 20 // bytes, as sent and as printed
	maxImportsSize  = 4 << 20 // bytes of all references
	maxImports      = 1000    // references; also the paths from a file through public imports
	maxDeclarations = 20_000  // in one file
	maxNameSize     = 512     // bytes of a full name
	maxNesting      = 64      // levels of brackets; parts of an option's name
	maxSharedRanges = 8       // extension ranges in one statement with options, which each of them copies

	maxValueSize = 64 << 20   // bytes of JSON
	maxDepth     = 100        // levels of messages in a value, as in Google's parsers
	maxOpenItems = 1 << 20    // fields on the wire in a message and those around it
	maxSteps     = 20_000_000 // to decode a value
)

func limitError(limit int, what string) error {
	return fmt.Errorf("%w: more than %d %s", schema.ErrLimit, limit, what)
}

// checkText applies the limits that the parser itself needs.
func checkText(text string) error {
	if len(text) > maxFileSize {
		return limitError(maxFileSize, "bytes")
	}
	depth := 0
	for rest := text; rest != ""; {
		c := rest[0]
		rest = rest[1:]
		switch {
		case c == '/' && strings.HasPrefix(rest, "/"):
			_, rest, _ = strings.Cut(rest, "\n")
		case c == '/' && strings.HasPrefix(rest, "*"):
			_, rest, _ = strings.Cut(rest[1:], "*/")
		case c == '"' || c == '\'':
			rest = skipString(rest, c)
		case c == '{' || c == '[' || c == '<':
			depth++
		case c == '}' || c == ']' || c == '>':
			depth = max(0, depth-1)
		}
		if depth > maxNesting {
			return limitError(maxNesting, "levels of brackets")
		}
	}
	return nil
}

// skipString returns what follows the closing quote.
func skipString(text string, quote byte) string {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case quote, '\n':
			return text[i+1:]
		}
	}
	return ""
}

func checkSyntaxTree(tree *ast.FileNode) error {
	return ast.Walk(tree, &ast.SimpleVisitor{DoVisitNode: func(node ast.Node) error {
		switch n := node.(type) {
		case ast.IdentValueNode:
			if len(strings.TrimPrefix(string(n.AsIdentifier()), ".")) > maxNameSize {
				return limitError(maxNameSize, "bytes in a name")
			}
		case *ast.OptionNameNode:
			if len(n.Parts) > maxNesting {
				return limitError(maxNesting, "parts in an option's name")
			}
		case *ast.ExtensionRangeNode:
			if n.Options != nil && len(n.Ranges) > maxSharedRanges {
				return limitError(maxSharedRanges, "extension ranges that share options")
			}
		}
		return nil
	}})
}

func checkDeclarations(file *descriptorpb.FileDescriptorProto) error {
	count := 0
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, _ proto.Message) error {
		count++
		switch {
		case count > maxDeclarations:
			return limitError(maxDeclarations, "declarations")
		case len(name) > maxNameSize:
			return limitError(maxNameSize, "bytes in a full name")
		}
		return nil
	})
}

// countPublicPaths counts the files that the linker visits to find a name in an import. It follows every
// path of public imports, and there can be exponentially many. Each import has passed the limit itself.
func countPublicPaths(file protoreflect.FileDescriptor) int {
	count := 1
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); imported.IsPublic {
			count += countPublicPaths(imported.FileDescriptor)
		}
	}
	return count
}
