package protobuf

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
)

// standardizeSyntax rewrites what only Wire, the parser in Confluent's registry, can read: a list as an
// option's value, and an escape without a meaning. The text must have passed prepareText. The
// result is cut off soon after maxFileSize.
func standardizeSyntax(text string) string {
	tokens := splitTokens(text)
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

// splitTokens returns the strings, the marks that standardizeSyntax looks for, and the words between them.
func splitTokens(text string) (tokens []string) {
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		size := strings.IndexAny(text, "\"'=;,{}[]( \t\r\n")
		switch {
		case size < 0:
			size = len(text)
		case text[0] == '"' || text[0] == '\'':
			size = len(text) - len(skipString(text[1:], text[0]))
		case size == 0:
			size = 1
		}
		tokens = append(tokens, dropUnknownEscapes(text[:size]))
		text = text[size:]
	}
	return tokens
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
