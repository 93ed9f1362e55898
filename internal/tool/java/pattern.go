package java

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/dlclark/regexp2"
)

// matchTimeout bounds one match. Like Java's, the engine backtracks, which can take exponential time.
const matchTimeout = 10 * time.Second

// Pattern is a regular expression in the syntax of java.util.regex.
type Pattern struct {
	whole, part *regexp2.Regexp
}

// CompilePattern is Pattern.compile.
func CompilePattern(expr string) (*Pattern, error) {
	p := &Pattern{}
	translated, err := translatePattern(expr)
	if err == nil {
		p.part, err = regexp2.Compile(translated, regexp2.None)
	}
	if err == nil {
		p.whole, err = regexp2.Compile(`\A(?:`+translated+`)\z`, regexp2.None)
	}
	if err != nil {
		return nil, fmt.Errorf("java.util.regex.PatternSyntaxException: %w\n%s", err, expr)
	}
	p.whole.MatchTimeout, p.part.MatchTimeout = matchTimeout, matchTimeout
	return p, nil
}

// Matches reports whether the pattern matches all of text. It fails only when the match times out.
func (p *Pattern) Matches(text string) (bool, error) { return p.whole.MatchString(text) }

// Split is Pattern.split: it cuts text around the matches and drops trailing empty parts. Bytes that are not
// UTF-8 are preserved.
func (p *Pattern) Split(text string) ([]string, error) {
	m, err := p.part.FindStringMatch(text)
	if m == nil || text == "" {
		return []string{text}, err
	}
	var parts []string
	consumed := 0 // the engine counts runes
	cutAt := func(index int) (head string) {
		n := 0
		for ; consumed < index; consumed++ {
			_, size := utf8.DecodeRuneInString(text[n:])
			n += size
		}
		head, text = text[:n], text[n:]
		return head
	}
	for ; m != nil; m, err = p.part.FindNextMatch(m) {
		if end := m.Index + m.Length; end > 0 {
			parts = append(parts, cutAt(m.Index))
			cutAt(end)
		}
	}
	parts = append(parts, text)
	for len(parts) > 0 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}
	return parts, err
}
