package javaregex

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	maxPatternDepth = 200
	verticalSpace   = `[\n\v\f\r\u0085\u2028\u2029]`
)

// translator rewrites Java's syntax into regexp2's, which is .NET's. That lacks quoting, possessive
// quantifiers, POSIX classes and set operations, numbers named groups differently, and extends \d, \s and \w
// and case folding beyond ASCII. Every atom is translated to one atom, so that a quantifier can follow it.
type translator struct {
	rest   string
	flags  string   // the inline flags in force
	groups []string // the names of the capturing groups so far; empty for unnamed ones
	depth  int
	err    error
}

func translatePattern(expr string) (translated string, groups []string, err error) {
	t := &translator{rest: expandQuotes(expr)}
	out := t.sequence()
	if t.rest != "" {
		t.fail("Unmatched closing ')'")
	}
	return out, t.groups, t.err
}

// expandQuotes replaces each \Q...\E by escaped characters.
func expandQuotes(expr string) string {
	var out strings.Builder
	for {
		before, after, _ := strings.Cut(expr, `\`)
		if after == "" {
			return out.String() + expr
		}
		out.WriteString(before)
		expr = after[1:]
		if after[0] != 'Q' {
			out.WriteString(`\` + after[:1])
			continue
		}
		var quoted string
		quoted, expr, _ = strings.Cut(expr, `\E`)
		for _, r := range quoted {
			fmt.Fprintf(&out, `\x{%x}`, r)
		}
	}
}

// fail records the first error and ends the input, which ends every loop.
func (t *translator) fail(message string) string {
	t.rest, t.err = "", cmp.Or(t.err, errors.New(message))
	return ""
}

func (t *translator) accept(prefix string) (ok bool) {
	t.rest, ok = strings.CutPrefix(t.rest, prefix)
	return ok
}

func (t *translator) next() rune {
	r, size := utf8.DecodeRuneInString(t.rest)
	t.rest = t.rest[size:]
	if size == 0 {
		t.fail("Unexpected end of the pattern")
	}
	return r
}

// until consumes the input through end, and returns what preceded it.
func (t *translator) until(end string) string {
	text, rest, ok := strings.Cut(t.rest, end)
	t.rest = rest
	if !ok {
		return t.fail("Missing '" + end + "'")
	}
	return text
}

// span consumes up to limit characters of a set.
func (t *translator) span(set string, limit int) (text string) {
	n := min(len(t.rest)-len(strings.TrimLeft(t.rest, set)), limit)
	text, t.rest = t.rest[:n], t.rest[n:]
	return text
}

// more skips what the x flag makes a comment, and reports whether input remains.
func (t *translator) more() bool {
	for strings.Contains(t.flags, "x") {
		t.rest = strings.TrimLeft(t.rest, " \t\n\v\f\r")
		if !t.accept("#") {
			break
		}
		_, t.rest, _ = strings.Cut(t.rest, "\n")
	}
	return t.rest != ""
}

func (t *translator) sequence() string {
	var out strings.Builder
	for t.more() && t.rest[0] != ')' {
		if t.accept("|") {
			out.WriteByte('|')
		} else {
			out.WriteString(t.quantified(t.atom()))
		}
	}
	return out.String()
}

func (t *translator) quantified(atom string) string {
	t.more()
	quantifier := t.span("*+?", 1)
	if quantifier == "" {
		if !t.accept("{") {
			return atom
		}
		bounds := t.until("}")
		low, high, _ := strings.Cut(bounds, ",")
		if low == "" || strings.Trim(low+high, "0123456789") != "" {
			return t.fail("Illegal repetition")
		}
		quantifier = "{" + bounds + "}"
	}
	if t.accept("+") {
		return "(?>" + atom + quantifier + ")"
	}
	return atom + quantifier + t.span("?", 1)
}

func (t *translator) atom() string {
	if set := t.predefinedClass(); set != "" {
		return set
	}
	for _, anchor := range []string{"^", "$", `\A`, `\b`, `\B`, `\G`, `\z`, `\Z`} {
		if t.accept(anchor) {
			return t.anchor(anchor)
		}
	}
	switch {
	case t.accept("("):
		return t.nested(t.group)
	case t.accept("["):
		return t.nested(t.class)
	case t.accept("."):
		if strings.ContainsAny(t.flags, "sd") {
			return "."
		}
		return `[^\n\r\u0085\u2028\u2029]`
	case t.accept(`\R`):
		return `(?:\r\n|` + verticalSpace + ")"
	case t.accept(`\k<`):
		name := t.until(">")
		if i := slices.Index(t.groups, name); i >= 0 && name != "" {
			return t.backReference(strconv.Itoa(i + 1))
		}
		return t.fail("named capturing group <" + name + "> does not exist")
	case len(t.rest) > 1 && t.rest[0] == '\\' && '1' <= t.rest[1] && t.rest[1] <= '9':
		t.next()
		return t.backReference(t.span("0123456789", len(strconv.Itoa(len(t.groups)))))
	case strings.IndexAny(t.rest, "*+?{") == 0:
		return t.fail("Dangling meta character '" + t.rest[:1] + "'")
	}
	r := t.literal()
	return t.characters(r, r)
}

// anchor translates an anchor. The engine knows only "\n" as the end of a line.
func (t *translator) anchor(anchor string) string {
	const lineEnd, notInCRLF = `[\n\r\u0085\u2028\u2029]`, `(?!(?<=\r)\n)`
	multiline, unixLines := strings.Contains(t.flags, "m"), strings.Contains(t.flags, "d")
	switch {
	case anchor == "^" && multiline && unixLines:
		return `(?:^(?!\z))`
	case unixLines:
	case anchor == "^" && multiline:
		return `(?:(?<=\A|` + lineEnd + `)(?!\z)` + notInCRLF + ")"
	case anchor == "$" && multiline:
		return `(?:(?=\z|` + lineEnd + ")" + notInCRLF + ")"
	case anchor == "$", anchor == `\Z`:
		return `(?:(?=(?:\r\n|` + lineEnd + `)?\z)` + notInCRLF + ")"
	}
	return anchor
}

func (t *translator) backReference(number string) string {
	if t.foldsASCII() {
		return `(?i:\k<` + number + ">)"
	}
	return `\k<` + number + ">"
}

// foldsASCII reports whether only ASCII letters match in either case, as with (?i) alone. The engine's own
// flag would also let the Kelvin sign match "k". With (?iu) the engine's folding applies, which differs from
// Java's for that sign, the long s, and the dotted and dotless i.
func (t *translator) foldsASCII() bool {
	return strings.Contains(t.flags, "i") && !strings.ContainsAny(t.flags, "uU")
}

// characters translates a range of characters, or a single one.
func (t *translator) characters(low, high rune) string {
	set := quoteRune(low)
	if high != low {
		set += "-" + quoteRune(high)
	}
	var folded []rune
	for upper := 'A'; upper <= 'Z' && t.foldsASCII(); upper++ {
		if lower := unicode.ToLower(upper); low <= upper && upper <= high || low <= lower && lower <= high {
			folded = append(folded, upper, lower)
		}
	}
	set += string(folded)
	if set == quoteRune(low) {
		return set
	}
	return "[" + set + "]"
}

// quoteRune writes a character in a form that is valid inside and outside brackets.
func quoteRune(r rune) string {
	if r >= utf8.RuneSelf || unicode.IsLetter(r) || unicode.IsDigit(r) {
		return string(r)
	}
	return fmt.Sprintf(`\x%02x`, r)
}

func (t *translator) nested(parse func() string) string {
	t.depth++
	if t.depth > maxPatternDepth {
		return t.fail("The pattern is nested too deeply")
	}
	defer func() { t.depth-- }()
	return parse()
}

// group translates what follows an opening parenthesis.
func (t *translator) group() string {
	outerFlags, open := t.flags, "("
	kinds := []string{"?:", "?=", "?!", "?>", "?<=", "?<!"}
	switch i := slices.IndexFunc(kinds, t.accept); {
	case i >= 0:
		open += kinds[i]
	case t.accept("?<"):
		t.groups = append(t.groups, t.groupName())
	case t.accept("?"):
		open += "?" + t.inlineFlags()
		if t.accept(")") {
			return open + ")" // the flags last until the enclosing group ends
		}
		open += ":"
		if !t.accept(":") {
			return t.fail("Unknown inline modifier")
		}
	default:
		t.groups = append(t.groups, "")
	}
	body := t.sequence()
	t.flags = outerFlags
	if !t.accept(")") {
		return t.fail("Unclosed group")
	}
	return open + body + ")"
}

func (t *translator) groupName() string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	name := t.span(letters, 1)
	if name == "" {
		return t.fail("capturing group name does not start with a Latin letter")
	}
	switch name += t.span(letters+"0123456789", len(t.rest)); {
	case !t.accept(">"):
		return t.fail("named capturing group is missing trailing '>'")
	case slices.Contains(t.groups, name):
		return t.fail("Named capturing group <" + name + "> is already defined")
	}
	return name
}

// inlineFlags applies flags such as "i-s", and returns the state of those that the engine implements.
func (t *translator) inlineFlags() string {
	set, cleared, _ := strings.Cut(t.span("idmsuxU-", len(t.rest)), "-")
	t.flags += set
	for _, flag := range cleared {
		t.flags = strings.ReplaceAll(t.flags, string(flag), "")
	}
	on, off := []rune{}, []rune("-x")
	for _, flag := range "ims" {
		if strings.ContainsRune(t.flags, flag) && (flag != 'i' || !t.foldsASCII()) {
			on = append(on, flag)
		} else {
			off = append(off, flag)
		}
	}
	return string(on) + string(off)
}

// class translates what follows an opening bracket. Unions become alternatives, intersections look-aheads.
func (t *translator) class() string {
	negated := t.accept("^")
	var conditions, union []string
	for first := true; t.more(); first = false {
		switch set := t.predefinedClass(); {
		case set != "":
			union = append(union, set)
		case !first && t.accept("]"):
			if len(union) == 0 {
				union = []string{`[\s\S]`}
			}
			return complementIf(negated, "(?>"+strings.Join(conditions, "")+"(?:"+strings.Join(union, "|")+"))")
		case t.accept("&&"):
			conditions, union = append(conditions, "(?="+strings.Join(union, "|")+")"), nil
		case t.accept("["):
			union = append(union, t.nested(t.class))
		default:
			low := t.literal()
			high := low
			if !strings.HasPrefix(t.rest, "-]") && !strings.HasPrefix(t.rest, "-[") && t.accept("-") {
				high = t.literal()
			}
			union = append(union, t.characters(low, high))
		}
	}
	return t.fail("Unclosed character class")
}

func complementIf(negated bool, set string) string {
	if negated {
		return "(?:(?!" + set + `)[\s\S])`
	}
	return set
}

// predefinedClass translates an escape such as \d or \p{Alpha}. It returns "" if the input has none.
func (t *translator) predefinedClass() string {
	if len(t.rest) < 2 || t.rest[0] != '\\' || !strings.Contains("dDsSwWhHvVpP", t.rest[1:2]) {
		return ""
	}
	t.next()
	letter := t.next()
	name := string(unicode.ToLower(letter))
	switch {
	case strings.Contains(t.flags, "U") && strings.Contains("dsw", name):
		return `\` + string(letter)
	case name != "p":
		name = `\` + name
	case t.accept("{"):
		name = t.until("}")
	default:
		name = string(t.next())
	}
	set := namedClass(name)
	if strings.Contains(t.flags, "U") {
		set = cmp.Or(unicodeClasses[name], set)
	}
	if strings.Contains(t.flags, "i") {
		switch set {
		case "[a-z]", "[A-Z]":
			set = "[a-zA-Z]"
		case `\p{Ll}`, `\p{Lu}`, `\p{Lt}`:
			set = `[\p{Ll}\p{Lu}\p{Lt}]`
		}
	}
	return complementIf(unicode.IsUpper(letter), "(?-i:"+set+")")
}

// unicodeClasses are the POSIX classes under the flag U.
var unicodeClasses = map[string]string{
	"Lower": `\p{Ll}`, "Upper": `\p{Lu}`, "Alpha": `\p{L}`, "Digit": `\p{Nd}`, "Alnum": `[\p{L}\p{Nd}]`,
	"Punct": `\p{P}`, "Space": `\s`, "Blank": `[\t\p{Zs}]`, "Cntrl": `\p{Cc}`,
	"XDigit": `[\p{Nd}a-fA-F\uff21-\uff26\uff41-\uff46]`,
	"Graph":  `[\p{L}\p{M}\p{N}\p{P}\p{S}\p{Cf}\p{Co}]`,
	"Print":  `[\p{L}\p{M}\p{N}\p{P}\p{S}\p{Cf}\p{Co}\p{Zs}]`,
}

func namedClass(name string) string {
	for _, class := range [...]struct{ names, set string }{
		{`\d Digit`, "[0-9]"},
		{`\s Space`, `[ \t-\r]`},
		{`\w`, "[a-zA-Z0-9_]"},
		{`\h`, `[\t\u180e\p{Zs}]`},
		{`\v`, verticalSpace},
		{"Lower", "[a-z]"},
		{"Upper", "[A-Z]"},
		{"Alpha", "[a-zA-Z]"},
		{"Alnum", "[a-zA-Z0-9]"},
		{"XDigit", "[0-9a-fA-F]"},
		{"Punct", `[!-/:-@\x5b-\x60{-~]`},
		{"Graph", "[!-~]"},
		{"Print", "[ -~]"},
		{"Blank", `[ \t]`},
		{"Cntrl", `[\x00-\x1f\x7f]`},
		{"ASCII InBasicLatin", `[\x00-\x7f]`},
		{"javaLowerCase IsLowercase", `\p{Ll}`},
		{"javaUpperCase IsUppercase", `\p{Lu}`},
		{"javaLetter javaAlphabetic IsLetter IsAlphabetic", `\p{L}`},
		{"javaDigit IsDigit", `\p{Nd}`},
		{"javaLetterOrDigit", `[\p{L}\p{Nd}]`},
		{"javaWhitespace IsWhiteSpace", `\s`},
		{"IsPunctuation", `\p{P}`},
	} {
		if slices.Contains(strings.Fields(class.names), name) {
			return class.set
		}
	}
	// A category or a script, as in Lu, IsLatin and sc=Latin. The engine rejects unknown names.
	return `\p{` + strings.TrimPrefix(name[strings.Index(name, "=")+1:], "Is") + "}"
}

// literal reads one character, which may be escaped.
func (t *translator) literal() rune {
	if r := t.next(); r != '\\' {
		return r
	}
	return t.escaped()
}

// hexDigits reads exactly n digits, or returns "".
func (t *translator) hexDigits(n int) string {
	if digits := t.span("0123456789abcdefABCDEF", n); len(digits) == n {
		return digits
	}
	return ""
}

func (t *translator) escaped() rune {
	digits, base := "", 16
	r := t.next()
	switch i := strings.IndexRune("tnrfae", r); {
	case i >= 0:
		return rune("\t\n\r\f\a\x1b"[i])
	case r == 'c':
		return t.next() ^ 0x40
	case r == '0':
		digits, base = t.span("0123", 1)+t.span("01234567", 2), 8
	case r == 'x' && t.accept("{"):
		digits = t.until("}")
	case r == 'x':
		digits = t.hexDigits(2)
	case r == 'u':
		digits = t.hexDigits(4)
	case r >= utf8.RuneSelf || !unicode.IsLetter(r):
		return r
	}
	n, err := strconv.ParseUint(digits, base, 21)
	if err != nil {
		t.fail("Illegal/unsupported escape sequence")
	}
	if 0xd800 <= n && n < 0xdc00 && r == 'u' && t.accept(`\u`) { // a surrogate pair
		low, _ := strconv.ParseUint(t.hexDigits(4), 16, 16)
		return utf16.DecodeRune(rune(n), rune(low))
	}
	return rune(n)
}
