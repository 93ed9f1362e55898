package namepattern

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// CompileForTopics returns an expression that matches the whole names that text matches. It returns nil for
// an empty text.
func CompileForTopics(text string) (*regexp.Regexp, error) {
	if text == "" {
		return nil, nil
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if hasSeparator(parsed) { // A list such as "orders,payments" would match neither topic.
		return nil, errors.New("a topic's name has no commas, semicolons, quotes or spaces; separate alternatives with |")
	}
	return regexp.Compile("^(?:" + text + ")$")
}

func hasSeparator(expr *syntax.Regexp) bool {
	if expr.Op == syntax.OpLiteral {
		return strings.ContainsAny(string(expr.Rune), `,;"' `)
	}
	return slices.ContainsFunc(expr.Sub, hasSeparator)
}
