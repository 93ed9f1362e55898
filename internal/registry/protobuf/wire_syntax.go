package protobuf

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// standardizeSyntax rewrites what only Wire, the parser in Confluent's registry, can read: a list as an
// option's value, an escape without a meaning, and in a stored text a hyphen in a name. The text must have
// passed prepareText. The result is cut off soon after maxFileSize.
func standardizeSyntax(text string, stored bool) string {
	var tokens []string
	for token := range tokensOf(text) {
		if stored {
			token = maskHyphens(token)
		}
		tokens = append(tokens, dropUnknownEscapes(token))
	}
	var out strings.Builder
	start := 0 // of the current statement, or of the current option in brackets
	for i := 0; i < len(tokens) && out.Len() <= maxFileSize; i++ {
		switch rest := tokens[i:]; {
		case len(rest) >= 2 && rest[0] == "=" && rest[1] == "[":
			separator := ", "
			if tokens[start] == "option" {
				separator = "; "
			}
			out.WriteString("= ")
			i += 2 + writeElements(&out, rest[2:], separator+strings.Join(tokens[start:i+1], " "))
			start = i + 1
		default:
			out.WriteString(rest[0] + " ")
			if slices.Contains([]string{";", "{", "}", "[", ","}, rest[0]) {
				start = i + 1
			}
		}
	}
	return out.String()
}

// writeElements writes the rest of a list with another separator, and returns the index of its closing
// bracket.
func writeElements(out *strings.Builder, tokens []string, separator string) int {
	depth := 0
	for i, token := range tokens {
		switch {
		case token == "{" || token == "[":
			depth++
		case token == "}" || token == "]":
			depth--
		case token == "," && depth == 0:
			token = separator
		}
		if depth < 0 || out.Len() > maxFileSize {
			return i
		}
		out.WriteString(token + " ")
	}
	return len(tokens)
}

// tokensOf yields the strings of a text, the marks that separate statements and options, and the words
// between them.
func tokensOf(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
			size := strings.IndexAny(rest, "\"'=;,{}[]( \t\r\n")
			switch {
			case size < 0:
				size = len(rest)
			case rest[0] == '"' || rest[0] == '\'':
				size = len(rest) - len(skipString(rest[1:], rest[0]))
			case size == 0:
				size = 1
			}
			if !yield(rest[:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

// hyphenMask stands for a hyphen in a name while the text is parsed.
const hyphenMask = "_0HYPHEN0_"

// isWireName reports whether text is a full name for Wire, which allows hyphens after the first character.
func isWireName(text string) bool {
	text = strings.TrimPrefix(text, ".")
	return !strings.HasPrefix(text, "-") && protoreflect.FullName(strings.ReplaceAll(text, "-", "_")).IsValid()
}

func maskHyphens(token string) string {
	if !isWireName(strings.TrimRight(token, ">)")) {
		return token
	}
	return strings.ReplaceAll(token, "-", hyphenMask)
}

// restoreHyphens undoes maskHyphens. It fails inside an option's braces, which the compiler copies from the
// text.
func restoreHyphens(tree *ast.FileNode) error {
	return ast.Walk(tree, &ast.SimpleVisitor{DoVisitNode: func(node ast.Node) error {
		switch n := node.(type) {
		case *ast.IdentNode:
			n.Val = strings.ReplaceAll(n.Val, hyphenMask, "-")
		case *ast.CompoundIdentNode:
			n.Val = strings.ReplaceAll(n.Val, hyphenMask, "-")
		case *ast.MessageLiteralNode:
			if strings.Contains(tree.NodeInfo(n).RawText(), hyphenMask) {
				return errors.New("a name in an option's value has a hyphen")
			}
		}
		return nil
	}})
}

// dropUnknownEscapes turns \d into d, as Wire does.
func dropUnknownEscapes(token string) string {
	if !strings.Contains(token, `\`) {
		return token
	}
	var out []byte
	for i := 0; i < len(token); i++ {
		if token[i] == '\\' && i+1 < len(token) {
			i++
			if strings.IndexByte(`abfnrtvxXuU01234567\'"?`, token[i]) >= 0 {
				out = append(out, '\\')
			}
		}
		out = append(out, token[i])
	}
	return string(out)
}

// dropEmptyOneofs removes the oneofs without members, which Wire accepts and the compiler does not.
func dropEmptyOneofs(tree *ast.FileNode) {
	_ = ast.Walk(tree, &ast.SimpleVisitor{DoVisitMessageNode: func(m *ast.MessageNode) error {
		m.Decls = slices.DeleteFunc(m.Decls, func(element ast.MessageElement) bool {
			oneof, ok := element.(*ast.OneofNode)
			return ok && len(oneof.Decls) == 0
		})
		return nil
	}})
}
