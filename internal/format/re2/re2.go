// Package re2 compiles the regular expressions that clients send. Go uses the RE2 syntax, as does Apache
// Kafka.
package re2

import (
	"errors"
	"regexp"
	"regexp/syntax"
)

// CompileFullMatch compiles an expression so that it matches only whole strings. A syntax error does not
// repeat the expression.
func CompileFullMatch(expr string) (*regexp.Regexp, error) {
	parsed, err := syntax.Parse(expr, syntax.Perl)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, errors.New(string(e.Code))
	} else if err != nil {
		return nil, err
	}
	return regexp.Compile(`\A(?:` + parsed.String() + `)\z`) // expr itself may end inside a \Q quotation.
}
