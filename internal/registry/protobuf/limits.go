package protobuf

import (
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The compiler cannot be interrupted, so the limits of a schema bound each input that multiplies its work.
const (
	maxFileSize     = 2 << 20    // bytes, as sent and as printed
	maxImportsSize  = 4 << 20    // bytes of all references
	maxImports      = 1000       // references; also the paths from a file through public imports
	maxDeclarations = 20_000     // in one file
	maxPunctuation  = 200_000    // separators, strings and opening brackets, which bound the syntax tree
	maxFields       = 5000       // in one message
	maxRanges       = 100        // extension ranges of one message
	maxOptionWork   = 20_000_000 // fields and enum values to search, for all parts of options
	maxNameSize     = 512        // bytes of a full name
	maxNesting      = 64         // levels of brackets; parts of an option's name
	maxSharedRanges = 8          // extension ranges in one statement with options, which each of them copies

	maxValueSize = 64 << 20   // bytes of JSON
	maxDepth     = 100        // levels of messages in a value, as in Google's parsers
	maxOpenItems = 1 << 20    // fields on the wire in a message and those around it
	maxSteps     = 20_000_000 // to decode a value
)

func limitError(limit int, what string) error {
	return fmt.Errorf("%w: more than %d %s", schema.ErrLimit, limit, what)
}

// prepareText applies the limits that the parser itself needs. It also replaces comments with spaces, because
// the parser scans the whole line again for each comment.
func prepareText(text string) (string, error) {
	if len(text) > maxFileSize {
		return "", limitError(maxFileSize, "bytes")
	}
	if !strings.Contains(text, "\n") { // If lines end in CR, the first comment must not hide all the rest.
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	var out strings.Builder
	depth, marks := 0, 0
	for text != "" {
		if size := commentSize(text); size > 0 {
			out.WriteString(strings.Map(blank, text[:size]))
			text = text[size:]
			continue
		}
		c, rest := text[0], text[1:]
		switch c {
		case '"', '\'':
			rest = skipString(rest, c)
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth = max(0, depth-1)
		case '/': // The parser stops here with an error.
			rest = ""
		}
		if strings.IndexByte(`"'{[<;:,.`, c) >= 0 {
			marks++
		}
		switch {
		case depth > maxNesting:
			return "", limitError(maxNesting, "levels of brackets")
		case marks > maxPunctuation:
			return "", limitError(maxPunctuation, "punctuation marks")
		}
		out.WriteString(text[:len(text)-len(rest)])
		text = rest
	}
	if countDeclarations(out.String()) > maxDeclarations {
		return "", limitError(maxDeclarations, "declarations")
	}
	return out.String(), nil
}

// countDeclarations counts the statements that declare something, in a text without comments. It leaves out
// implied declarations, such as a map's entry type, for which checkDeclarations is still needed.
func countDeclarations(text string) (count int) {
	first := "" // the first token of the current statement
	depth := 0  // of the brackets in its options
	for token := range tokensOf(text) {
		if first == "" {
			first = token
			if !slices.Contains(otherStatements, first) {
				count++
			}
		}
		inOption := depth > 0 || first == "option"
		switch {
		case token == "[" || token == "{" && inOption:
			depth++
		case depth > 0 && (token == "]" || token == "}"):
			depth--
		case depth == 0 && (token == ";" || token == "{" || token == "}"):
			first = ""
		}
	}
	return count
}

// otherStatements holds the first tokens of the statements that declare nothing.
var otherStatements = []string{
	"syntax", "edition", "package", "import", "option", "reserved", "extensions", "extend", ";", "}",
}

// descriptorSize counts what a serialized descriptor would expand to. An empty message takes two bytes on
// the wire, and hundreds in memory.
type descriptorSize struct{ declarations, parts int }

// add counts the messages in raw. It leaves faults, and too many levels, for Unmarshal to report.
func (s *descriptorSize) add(raw []byte, of protoreflect.MessageDescriptor, depth int) error {
	for len(raw) > 0 && depth < maxNesting {
		number, wireType, size := protowire.ConsumeField(raw)
		if size < 0 {
			break
		}
		_, _, tagSize := protowire.ConsumeTag(raw)
		value := raw[tagSize:size]
		raw = raw[size:]
		f := of.Fields().ByNumber(number)
		if f == nil || f.Message() == nil || wireType != protowire.BytesType {
			continue
		}
		s.parts++
		if strings.HasSuffix(string(f.Message().Name()), "DescriptorProto") {
			s.declarations++
		}
		switch {
		case s.declarations > maxDeclarations:
			return limitError(maxDeclarations, "declarations")
		case s.parts > maxPunctuation:
			return limitError(maxPunctuation, "parts in a descriptor")
		}
		content, _ := protowire.ConsumeBytes(value)
		if err := s.add(content, f.Message(), depth+1); err != nil {
			return err
		}
	}
	return nil
}

// commentSize returns the length of the complete comment at the start of text, or 0.
func commentSize(text string) int {
	if strings.HasPrefix(text, "//") {
		line, _, _ := strings.Cut(text, "\n")
		return len(line)
	}
	if inner, ok := strings.CutPrefix(text, "/*"); ok {
		if _, rest, ok := strings.Cut(inner, "*/"); ok {
			return len(text) - len(rest)
		}
	}
	return 0
}

// blank keeps the characters on which lines and columns depend.
func blank(r rune) rune {
	if r == '\n' || r == '\t' {
		return r
	}
	return ' '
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

// checkSyntaxTree also counts the names and list elements in options.
func checkSyntaxTree(tree *ast.FileNode) (optionParts int, err error) {
	err = ast.Walk(tree, &ast.SimpleVisitor{DoVisitNode: func(node ast.Node) error {
		switch n := node.(type) {
		case ast.IdentValueNode:
			if len(strings.TrimPrefix(string(n.AsIdentifier()), ".")) > maxNameSize {
				return limitError(maxNameSize, "bytes in a name")
			}
		case *ast.FieldReferenceNode:
			optionParts++
		case *ast.ArrayLiteralNode:
			optionParts += len(n.Elements)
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
	return optionParts, err
}

// checkOptionWork limits the interpretation of options, which searches the fields of a message or the values
// of an enum for each part of an option.
func checkOptionWork(file protoreflect.FileDescriptor, optionParts int) error {
	if optionParts <= maxOptionWork/maxDeclarations {
		return nil
	}
	widest := 0
	visitDeclarations(file, map[string]bool{}, func(declaration protoreflect.Descriptor) {
		switch d := declaration.(type) {
		case protoreflect.MessageDescriptor:
			widest = max(widest, d.Fields().Len())
		case protoreflect.EnumDescriptor:
			widest = max(widest, d.Values().Len())
		}
	})
	if widest > maxOptionWork/optionParts {
		return limitError(maxOptionWork, "steps to interpret options")
	}
	return nil
}

func checkDeclarations(file *descriptorpb.FileDescriptorProto) error {
	count := 0
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		count++
		switch m, _ := declaration.(*messageProto); {
		case len(m.GetField()) > maxFields:
			return limitError(maxFields, "fields in a message")
		case len(m.GetExtensionRange()) > maxRanges:
			return limitError(maxRanges, "extension ranges in a message")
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
