// Package textfile parses the files that people write: Java properties (which includes zoo.cfg), JSON and
// CSV. All of them share one decoder, which accepts what editors and spreadsheets save, and one error type,
// which names the line and the cause. The package does no I/O.
package textfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/printable"
)

// Error is a fault at a place in a file. The parsers leave Path empty; see InFile.
type Error struct {
	Path   string
	Line   int // from 1; 0 if no single line is at fault
	Reason string
}

// Error returns "path:line: reason", without the parts that are unknown.
func (e *Error) Error() string {
	reason := printable.RedactURLs(e.Reason) // It may quote a value.
	switch {
	case e.Path == "" && e.Line == 0:
		return reason
	case e.Path == "":
		return fmt.Sprintf("line %d: %s", e.Line, reason)
	case e.Line == 0:
		return e.Path + ": " + reason
	}
	return fmt.Sprintf("%s:%d: %s", e.Path, e.Line, reason)
}

// InFile adds a file's name to an error of a parser. It returns nil for nil.
func InFile(path string, err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{Path: path, Line: e.Line, Reason: e.Reason}
	}
	return fmt.Errorf("%s: %w", path, err)
}

const byteOrderMark = "\ufeff"

// Decode returns a file's text as UTF-8, with "\n" line ends and without byte order marks. It accepts
// UTF-8, UTF-16 and UTF-32, and takes any other 8-bit text for Latin-1.
func Decode(data []byte) (string, error) {
	text, err := normalize(data)
	if !utf8.ValidString(text) {
		text = fromLatin1(text)
	}
	return text, err
}

// DecodeUTF8 is Decode for a file that Java reads as UTF-8: an invalid byte does not change how the other
// bytes are read. It is taken for Latin-1. Java replaces it by U+FFFD, and so drops it from a password.
func DecodeUTF8(data []byte) (string, error) {
	text, err := normalize(data)
	return UTF8Reading(fromLatin1(text)), err
}

// UTF8Reading undoes a Latin-1 reading of UTF-8 text, such as Property.JavaValue: "grÃ¼n" becomes "grün".
// Characters whose codes form no UTF-8 sequence stay as they are.
func UTF8Reading(latin1 string) string {
	var b strings.Builder
	for rest := latin1; rest != ""; {
		var codes []byte
		for _, r := range rest {
			if r > unicode.MaxLatin1 || len(codes) == utf8.UTFMax {
				break
			}
			codes = append(codes, byte(r))
		}
		if r, size := utf8.DecodeRune(codes); size > 1 {
			b.WriteRune(r)
			rest = rest[2*size:] // Each of these characters takes two bytes.
		} else {
			b.WriteByte(rest[0])
			rest = rest[1:]
		}
	}
	return b.String()
}

// normalize is Decode, except that it leaves the bytes of 8-bit text alone.
func normalize(data []byte) (string, error) {
	text := string(data)
	if strings.HasPrefix(text, "PK\x03\x04") || strings.HasPrefix(text, "\xd0\xcf\x11\xe0") ||
		strings.HasPrefix(text, `{\rtf`) {
		return "", &Error{Reason: "this is an office document or an archive; save it as plain text"}
	}
	if width, order := wideEncoding(text); width > 1 {
		if len(data)%width != 0 {
			reason := fmt.Sprintf("the UTF-%d text is cut short, or mixed with another encoding", 8*width)
			return "", &Error{Reason: reason}
		}
		text = fromWide(data, width, order)
		if looksNarrow(text, order) {
			return "", &Error{Reason: "8-bit text was appended to UTF-16 text; save the file in one encoding"}
		}
	}
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	// Concatenated files have a mark at the start of each part. DOS tools end a file with Ctrl-Z.
	text = strings.TrimLeft(strings.ReplaceAll(text, "\n"+byteOrderMark, "\n"), byteOrderMark)
	text = strings.TrimRight(text, "\x1a\x00")
	if at := strings.IndexByte(text, 0); at >= 0 {
		return "", &Error{Line: lineAt(text, at), Reason: "NUL byte: the file is not text, or only part of it is in UTF-16"}
	}
	return text, nil
}

// wideEncoding returns the width of a code unit in bytes. Without a byte order mark, UTF-16 shows in the
// zero half of the first character, which is ASCII in all our formats.
func wideEncoding(s string) (width int, order binary.ByteOrder) {
	switch {
	case len(s) < 2:
	case strings.HasPrefix(s, "\xff\xfe\x00\x00"):
		return 4, binary.LittleEndian
	case strings.HasPrefix(s, "\x00\x00\xfe\xff"):
		return 4, binary.BigEndian
	case s[:2] == "\xff\xfe", s[0] != 0 && s[1] == 0:
		return 2, binary.LittleEndian
	case s[:2] == "\xfe\xff", s[0] == 0 && s[1] != 0:
		return 2, binary.BigEndian
	}
	return 1, nil
}

func fromWide(data []byte, width int, order binary.ByteOrder) string {
	units := make([]uint16, 0, len(data)/width)
	for unit := range slices.Chunk(data, width) {
		if width == 2 {
			units = append(units, order.Uint16(unit))
		} else {
			units = utf16.AppendRune(units, rune(order.Uint32(unit)))
		}
	}
	return string(utf16.Decode(units))
}

// looksNarrow reports whether decoded UTF-16 ends in two bytes that are really a character and a line feed,
// as it does after "echo key=value >> file".
func looksNarrow(text string, order binary.ByteOrder) bool {
	last, _ := utf8.DecodeLastRuneInString(text)
	var b [2]byte
	order.PutUint16(b[:], uint16(last))
	return b[0] != 0 && b[1] == '\n'
}

func fromLatin1(s string) string {
	runes := make([]rune, len(s))
	for i := range len(s) {
		runes[i] = rune(s[i])
	}
	return string(runes)
}

func lineAt(text string, offset int) int { return 1 + strings.Count(text[:offset], "\n") }

// Trim removes white space and invisible characters, such as those pasted from a web page, from both ends.
func Trim(s string) string { return strings.TrimFunc(s, isInvisible) }

func isInvisible(r rune) bool { return r <= ' ' || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// CutComment removes what looks like a trailing comment: white space, "#" and the rest.
func CutComment(value string) (before string, found bool) {
	previous := 'x'
	for i, r := range value {
		if r == '#' && unicode.IsSpace(previous) {
			return Trim(value[:i]), true
		}
		previous = r
	}
	return value, false
}

// Unquote removes one pair of straight or typographic quotes that encloses the whole value.
func Unquote(value string) string {
	for _, pair := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}} {
		rest, opens := strings.CutPrefix(value, pair[0])
		if inner, after, closes := strings.Cut(rest, pair[1]); opens && closes && after == "" {
			return inner
		}
	}
	return value
}

// SplitWords splits a line as a shell does: at blanks that are not within quotes.
func SplitWords(s string) (out []string) {
	var b strings.Builder
	quote, quoted := rune(0), false
	for _, c := range s {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			b.WriteRune(c)
		case c == '"' || c == '\'':
			quote, quoted = c, true
		case unicode.IsSpace(c):
			if b.Len() > 0 || quoted {
				out = append(out, b.String())
			}
			b.Reset()
			quoted = false
		default:
			b.WriteRune(c)
		}
	}
	if b.Len() > 0 || quoted {
		out = append(out, b.String())
	}
	return out
}

// ASCIIDigit converts a digit of any script, such as the full-width ones of East Asian keyboards, which Java
// accepts in numbers. Unicode keeps each script's ten digits in order.
func ASCIIDigit(r rune) rune {
	if r <= unicode.MaxASCII || !unicode.IsDigit(r) {
		return r
	}
	zero := r
	for unicode.IsDigit(zero - 1) {
		zero--
	}
	return '0' + (r-zero)%10
}

// SplitList returns the elements of a comma-separated list, trimmed, without the empty ones.
func SplitList(list string) (elements []string) {
	for element := range strings.SplitSeq(list, ",") {
		element = strings.TrimSpace(element)
		if element != "" {
			elements = append(elements, element)
		}
	}
	return elements
}
