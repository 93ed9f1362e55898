// Package jsonmatch searches JSON texts without building their values: for a substring, however it is
// escaped, and for a field that meets a condition. Its input may be any bytes.
package jsonmatch

import (
	"bytes"
	"encoding/hex"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxEscapeLevels is how often Text undoes escapes. JSON that is held in a JSON string is escaped twice.
const maxEscapeLevels = 3

// Text finds a substring. It is not safe for concurrent use.
type Text struct {
	wanted, unescaped []byte
}

// NewText returns a Text that looks for wanted.
func NewText(wanted string) *Text { return &Text{wanted: []byte(wanted)} }

// IsEmpty reports whether everything matches.
func (t *Text) IsEmpty() bool { return len(t.wanted) == 0 }

// In reports whether data contains the substring, as it is or written with JSON's escapes.
func (t *Text) In(data []byte) bool {
	for level := 0; !bytes.Contains(data, t.wanted); level++ {
		if level == maxEscapeLevels || bytes.IndexByte(data, '\\') < 0 {
			return false
		}
		t.unescaped = appendUnescaped(t.unescaped[:0], data)
		data = t.unescaped
	}
	return true
}

// appendUnescaped replaces JSON's escapes, and keeps other backslashes. No character is longer than its
// escape, so dst may be src[:0].
func appendUnescaped(dst, src []byte) []byte {
	for {
		i := bytes.IndexByte(src, '\\')
		if i < 0 {
			return append(dst, src...)
		}
		r, size := readEscape(src[i:])
		dst = utf8.AppendRune(append(dst, src[:i]...), r)
		src = src[i+size:]
	}
}

// unitSize is the length of the escape of one UTF-16 code unit.
const unitSize = len(`\u0000`)

// readEscape decodes the escape at the start of src. A backslash that begins none stands for itself.
func readEscape(src []byte) (r rune, size int) {
	if len(src) > 1 {
		if i := strings.IndexByte(`"\/bfnrt`, src[1]); i >= 0 {
			return rune("\"\\/\b\f\n\r\t"[i]), 2
		}
	}
	first, ok := readUnit(src)
	if !ok {
		return '\\', 1
	}
	second, _ := readUnit(src[unitSize:])
	if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
		return pair, 2 * unitSize
	}
	return first, unitSize
}

func readUnit(src []byte) (unit rune, ok bool) {
	if len(src) < unitSize || src[0] != '\\' || src[1] != 'u' {
		return 0, false
	}
	var b [2]byte
	if _, err := hex.Decode(b[:], src[2:unitSize]); err != nil {
		return 0, false
	}
	return rune(b[0])<<8 | rune(b[1]), true
}
