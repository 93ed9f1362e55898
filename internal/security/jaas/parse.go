package jaas

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Parse parses the text of a file: sections of the form `Name { class flag option=value ...; ... };`.
func Parse(text string) (File, error) { return parseFile(text, nil) }

func parseFile(text string, properties map[string]string) (File, error) {
	return parseTwice(parser{text: text, rest: text, isFile: true, properties: properties}, (*parser).file)
}

// parseTwice applies a rule with Java's tokens and then, if Java refuses the text, with lenient ones. So a
// text that Java accepts never gets another meaning.
func parseTwice[T any](start parser, rule func(*parser) T) (none T, err error) {
	java, lenient := start, start
	if result := rule(&java); java.err == nil {
		return result, nil
	}
	lenient.warning = "Kalda accepts this JAAS configuration, but Apache's software would not start with it: " + java.err.Error()
	if result := rule(&lenient); lenient.err == nil && lenient.likelyCause == nil {
		return result, nil
	}
	return none, cmp.Or(lenient.err, lenient.likelyCause)
}

func (p *parser) file() File {
	f := File{}
	for p.more() {
		name := p.token("a section name")
		if _, repeated := f[name]; repeated {
			p.fail("this section appears twice")
		}
		p.expect("{", "'{' after the section name")
		f[name] = nil
		for p.err == nil && !p.accept("}") {
			f[name] = append(f[name], p.module())
		}
		p.expect(";", "';' after '}'")
	}
	if p.lenient() && f.Warning() == "" { // A server would start without SASL, where Apache's does not start.
		p.fail("no login module was found; the text has a stray word or a no-break space")
	}
	return f
}

// ParseInline parses one or more modules without a section around them.
func ParseInline(text string) ([]Module, error) {
	return parseTwice(parser{text: text, rest: text}, (*parser).modules)
}

func (p *parser) modules() []Module {
	modules := []Module{p.module()}
	for p.more() {
		modules = append(modules, p.module())
	}
	return modules
}

// parser splits text as Java's StreamTokenizer does. It keeps its first error and consumes nothing after it.
type parser struct {
	text, rest string
	isFile     bool // Files allow "*" in words, and no single quotes around values.
	err        error

	properties map[string]string // for ${property} in values; nil leaves those as written

	// likelyCause is the first thing that Java accepts but that is seldom meant, such as an unclosed quote.
	// It is reported in place of a later error.
	likelyCause error

	// warning is Java's objection to the text, and makes the parser lenient. It then also takes what release
	// 5baad62 took: numbers and "*" without quotes, single quotes, and Unicode's spaces.
	warning string
}

func (p *parser) lenient() bool { return p.warning != "" }

func (p *parser) isSpace(r rune) bool { return r <= ' ' || p.lenient() && unicode.IsSpace(r) }

func (p *parser) errorHere(reason string) error {
	line := 1 + strings.Count(p.text[:len(p.text)-len(p.rest)], "\n")
	return &textfile.Error{Line: line, Reason: "invalid JAAS configuration: " + reason}
}

func (p *parser) fail(reason string) {
	if p.err == nil {
		p.err = cmp.Or(p.likelyCause, p.errorHere(reason))
	}
}

func (p *parser) suspect(reason string) {
	if p.likelyCause == nil {
		p.likelyCause = p.errorHere(reason)
	}
}

func (p *parser) module() Module {
	m := Module{Class: p.value("a login module's class"), Options: map[string]string{}, Warning: p.warning}
	const flags = "required, requisite, sufficient or optional after the class"
	m.Flag = strings.ToLower(p.value(flags))
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, m.Flag) {
		p.fail("expected " + flags)
	}
	for p.err == nil && !p.accept(";") {
		name := p.value("an option or ';' (values with special characters need double quotes)")
		p.expect("=", "'=' after the option's name, or ';' before that name")
		m.Options[name] = p.optionValue()
	}
	return m
}

func (p *parser) optionValue() string {
	value := p.value("a value in straight double quotes")
	if p.properties == nil || value == "" {
		return value
	}
	expanded, ok := expand(value, p.properties)
	if !ok || expanded == "" {
		p.likelyCause = nil // The syntax is not at fault.
		p.fail("the value refers to an unset or empty system property")
	}
	return expanded
}

// more skips white space and comments, and reports whether a token follows.
func (p *parser) more() bool {
	for p.err == nil {
		p.rest = strings.TrimLeftFunc(p.rest, p.isSpace)
		switch {
		case strings.HasPrefix(p.rest, "/*"):
			_, after, closed := strings.Cut(p.rest[2:], "*/")
			if !closed {
				p.suspect("the comment is not closed")
			}
			p.rest = after
		case strings.HasPrefix(p.rest, "/\n"), strings.HasPrefix(p.rest, "/\r"):
			p.fail("stray '/'; Java may take the next line for a comment")
		case strings.HasPrefix(p.rest, "/"):
			if !strings.HasPrefix(p.rest, "//") {
				p.suspect("'/' starts a comment; values with special characters need double quotes")
			}
			p.rest = strings.TrimLeftFunc(p.rest, func(r rune) bool { return !isLineEnd(r) })
		default:
			return p.rest != ""
		}
	}
	return false
}

func isLineEnd(r rune) bool { return r == '\n' || r == '\r' }

func (p *parser) accept(symbol string) (found bool) {
	if p.more() {
		p.rest, found = strings.CutPrefix(p.rest, symbol)
	}
	return found
}

func (p *parser) expect(symbol, description string) {
	if !p.accept(symbol) {
		p.fail("expected " + description)
	}
}

// value reads a class, a flag, or an option's name or value.
func (p *parser) value(description string) string {
	if p.more() && p.isFile && !p.lenient() && p.rest[0] == '\'' {
		p.fail("a JAAS file needs double quotes, not single ones")
	}
	return p.token(description)
}

// token reads a word or a quoted string.
func (p *parser) token(description string) string {
	if p.more() && (p.rest[0] == '"' || p.rest[0] == '\'') {
		return p.quoted()
	}
	after := strings.TrimLeftFunc(p.rest, p.isWordPart)
	word := p.rest[:len(p.rest)-len(after)]
	switch {
	case strings.HasPrefix(p.rest, "#"):
		p.fail("unexpected '#'; comments start with //")
	case word == "":
		p.fail("expected " + description)
	case strings.Contains(numberParts, word[:1]) && !p.lenient():
		p.fail("a value that starts with a digit, '.' or '-' needs double quotes")
	case strings.ContainsAny(word, "“”‘’"):
		p.suspect("typographic quotes are part of a word; use straight double quotes")
	case textfile.Trim(word) != word:
		p.suspect("an invisible character, such as a no-break space, is part of a word")
	}
	p.rest = after
	return word
}

// numberParts are the characters of a number. They may also occur inside a word.
const numberParts = "0123456789.-"

// isWordPart reports whether r may occur in a word without quotes.
func (p *parser) isWordPart(r rune) bool {
	switch {
	case r >= '\u00a0':
		return !p.isSpace(r)
	case r == '*':
		return p.isFile || p.lenient()
	}
	return isLetter(r) || strings.ContainsRune("_$"+numberParts, r)
}

// isLetter reports whether c is an ASCII letter.
func isLetter(c rune) bool { return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') }

// quoted reads a string, which ends at its closing quote or with its line.
func (p *parser) quoted() string {
	var b strings.Builder
	quote, s := p.rest[0], p.rest[1:]
	for s != "" && !isLineEnd(rune(s[0])) {
		switch {
		case s[0] == quote:
			p.rest = s[1:]
			return b.String()
		case s[0] == '\\' && len(s) > 1:
			r, size := unescape(s[1:])
			b.WriteRune(r)
			s = s[1+size:]
		default:
			b.WriteByte(s[0])
			s = s[1:]
		}
	}
	p.suspect("the quoted value is not closed on its line")
	p.rest = s
	return b.String()
}

// unescape decodes what follows a backslash: a control letter, an octal byte, or any character as itself.
func unescape(s string) (r rune, size int) {
	if i := strings.IndexByte("abfnrtv", s[0]); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i]), 1
	}
	for ; size < min(len(s), 3) && '0' <= s[size] && s[size] <= '7' && r < 0o40; size++ {
		r = r<<3 | rune(s[size]-'0')
	}
	if size == 0 {
		return utf8.DecodeRuneInString(s)
	}
	return r, size
}
