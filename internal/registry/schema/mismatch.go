package schema

import (
	"fmt"
	"strings"
)

const (
	maxReasons = 20
	maxPath    = 500 // bytes, roughly
)

// Mismatch says where a value does not fit a schema, or one schema does not fit another. It is a message
// with the path of the value that it is about. The path grows from its end while a recursive walk returns,
// so a walk that succeeds pays nothing, and a memoized result fits under any parent.
type Mismatch struct {
	segment string
	inner   *Mismatch

	// Only the innermost has these. Most are never printed, because another branch of a union fits.
	format string
	args   []any
}

// Mismatchf returns an error about the current value. Its arguments are those of fmt.Errorf.
func Mismatchf(format string, args ...any) *Mismatch { return &Mismatch{format: format, args: args} }

// Under returns e with a segment in front of its path: a field's name, or an index in brackets.
func (e *Mismatch) Under(segment string) *Mismatch { return &Mismatch{segment: segment, inner: e} }

// Error returns a text such as "$.lines[2].price: expected a number".
func (e *Mismatch) Error() string {
	path := []byte("$")
	for ; e.inner != nil && len(path) < maxPath; e = e.inner {
		if !strings.HasPrefix(e.segment, "[") {
			path = append(path, '.')
		}
		path = fmt.Appendf(path, "%.100s", e.segment)
	}
	if e.inner != nil {
		path = append(path, "..."...)
	}
	return fmt.Sprintf("%s: %.500s", path, e.Unwrap())
}

// Unwrap returns the error without its path.
func (e *Mismatch) Unwrap() error {
	for e.inner != nil {
		e = e.inner
	}
	return fmt.Errorf(e.format, e.args...)
}

// Mismatches holds the first 20 reasons why two schemas are incompatible.
type Mismatches []*Mismatch

// OneMismatch returns a list of one reason.
func OneMismatch(format string, args ...any) Mismatches {
	return Mismatches{Mismatchf(format, args...)}
}

// Add appends a reason about the current value.
func (l *Mismatches) Add(format string, args ...any) { l.Merge("", OneMismatch(format, args...)) }

// Merge appends the reasons about a child, or about the current value if segment is empty.
func (l *Mismatches) Merge(segment string, reasons Mismatches) {
	for _, e := range reasons[:min(len(reasons), maxReasons-len(*l))] {
		if segment != "" {
			e = e.Under(segment)
		}
		*l = append(*l, e)
	}
}

// Strings returns the text of each reason.
func (l *Mismatches) Strings() []string {
	var texts []string
	for _, e := range *l {
		texts = append(texts, e.Error())
	}
	return texts
}
