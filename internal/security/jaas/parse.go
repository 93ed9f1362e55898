package jaas

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Parse parses the text of a file: sections of the form `Name { class flag option=value ...; ... };`.
func Parse(text string) (File, error) {
	p, f := &parser{text: text, rest: text}, File{}
	for p.more() {
		name := p.value("a section name")
		if _, repeated := f[name]; repeated {
			p.fail("this section appears twice")
		}
		p.expect("{", "'{' after the section name")
		if p.accept("}") {
			p.fail("the section has no login module")
		}
		for p.err == nil && !p.accept("}") {
			f[name] = append(f[name], p.module())
		}
		p.expect(";", "';' after '}'")
	}
	if p.err != nil {
		return nil, p.err
	}
	return f, nil
}

// ParseInline parses one or more modules without a section around them.
func ParseInline(text string) ([]Module, error) {
	p := &parser{text: text, rest: text}
	modules := []Module{p.module()}
	for p.more() {
		modules = append(modules, p.module())
	}
	if p.err != nil {
		return nil, p.err
	}
	return modules, nil
}

// parser keeps its first error and consumes nothing after it.
type parser struct {
	text, rest string
	err        error
}

func (p *parser) fail(reason string) {
	if p.err == nil {
		line := 1 + strings.Count(p.text[:len(p.text)-len(p.rest)], "\n")
		p.err = &textfile.Error{Line: line, Reason: "invalid JAAS configuration: " + reason}
	}
}

func (p *parser) module() Module {
	m := Module{Class: p.value("a login module's class"), Options: map[string]string{}}
	const flags = "required, requisite, sufficient or optional after the class"
	m.Flag = strings.ToLower(p.value(flags))
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, m.Flag) {
		p.fail("expected " + flags)
	}
	for p.err == nil && !p.accept(";") {
		name := p.value("an option or ';' (values with special characters need double quotes)")
		p.expect("=", "'=' after the option's name, or ';' before it")
		m.Options[name] = p.value("a value in straight double quotes")
	}
	return m
}

// more skips white space and comments, and reports whether a token follows.
func (p *parser) more() bool {
	for p.err == nil {
		p.rest = strings.TrimLeftFunc(p.rest, unicode.IsSpace)
		switch {
		case strings.HasPrefix(p.rest, "//"):
			_, p.rest, _ = strings.Cut(p.rest, "\n")
		case strings.HasPrefix(p.rest, "/*"):
			_, after, closed := strings.Cut(p.rest[2:], "*/")
			if !closed {
				p.fail("the comment is not closed")
			}
			p.rest = after
		default:
			return p.rest != ""
		}
	}
	return false
}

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

// value reads a word or a quoted string.
func (p *parser) value(description string) string {
	if p.more() && (p.rest[0] == '"' || p.rest[0] == '\'') {
		return p.quoted()
	}
	after := strings.TrimLeftFunc(p.rest, func(r rune) bool {
		return unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) || strings.ContainsRune("._-$*", r)
	})
	word := p.rest[:len(p.rest)-len(after)]
	if strings.HasPrefix(p.rest, "#") {
		p.fail("unexpected '#'; comments start with //")
	} else if word == "" {
		p.fail("expected " + description)
	}
	p.rest = after
	return word
}

// quoted reads a string with the escapes of Java's StreamTokenizer.
func (p *parser) quoted() string {
	var b strings.Builder
	quote, s := p.rest[0], p.rest[1:]
	for s != "" && s[0] != '\n' {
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
	p.fail("the quoted value is not closed on its line")
	return ""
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
