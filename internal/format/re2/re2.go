// Package re2 compiles the regular expressions that clients send. Go uses the RE2 syntax, as does Apache
// Kafka.
package re2

import (
	"errors"
	"regexp"
	"regexp/syntax"
)

// CompileFullMatch compiles an expression so that it matches only whole strings. A syntax error does not
// repeat the expression. The cost is not limited, so the expression must come from an operator, or have been
// accepted before.
func CompileFullMatch(expr string) (*regexp.Regexp, error) {
	if _, err := parse(expr); err != nil {
		return nil, err
	}
	return compileAnchored(expr)
}

func parse(expr string) (*syntax.Regexp, error) {
	parsed, err := syntax.Parse(expr, syntax.Perl)
	return parsed, withoutExpression(err)
}

// compileAnchored compiles a valid expression between anchors. It uses the original text, because printing a
// parsed expression takes milliseconds for each class such as \S.
func compileAnchored(expr string) (*regexp.Regexp, error) {
	re, err := regexp.Compile(`\A(?:` + expr + `)\z`)
	if e, ok := errors.AsType[*syntax.Error](err); ok && e.Code == syntax.ErrMissingParen {
		re, err = regexp.Compile(`\A(?:` + expr + `\E)\z`) // expr ends inside a \Q quotation.
	}
	return re, withoutExpression(err)
}

func withoutExpression(err error) error {
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return errors.New(string(e.Code))
	}
	return err
}
