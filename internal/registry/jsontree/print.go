package jsontree

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Format says how to print values. Its zero value keeps the order of keys and the spelling of numbers.
type Format struct {
	SortKeys bool
	Number   func(literal string) string // respells a number
}

// Append appends v to dst without white space.
func (f Format) Append(dst []byte, v *Value) []byte {
	switch {
	case v.Kind == String:
		return AppendString(dst, []byte(v.Text))
	case v.Kind == Number && f.Number != nil:
		return append(dst, f.Number(v.Text)...)
	case v.Kind == Array:
		dst = append(dst, '[')
		for i, item := range v.Children {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = f.Append(dst, item)
		}
		return append(dst, ']')
	case v.Kind == Object:
		dst = f.AppendMembers(append(dst, '{'), v.Children)
		return append(dst, '}')
	}
	return append(dst, v.Text...)
}

// AppendMembers appends the members of an object, without braces.
func (f Format) AppendMembers(dst []byte, members []*Value) []byte {
	if f.SortKeys {
		members = slices.Clone(members)
		slices.SortFunc(members, func(a, b *Value) int { return strings.Compare(a.Key, b.Key) })
	}
	for i, member := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendString(dst, []byte(member.Key))
		dst = f.Append(append(dst, ':'), member)
	}
	return dst
}

// AppendString appends text in quotes, and escapes only what JSON requires. Invalid UTF-8 becomes U+FFFD.
func AppendString(dst, text []byte) []byte {
	dst = append(dst, '"')
	for {
		plain := plainPrefix(text)
		dst = append(dst, text[:plain]...)
		if plain == len(text) {
			return append(dst, '"')
		}
		if c := text[plain]; c < utf8.RuneSelf {
			dst = appendEscape(dst, c)
		} else {
			dst = utf8.AppendRune(dst, utf8.RuneError)
		}
		text = text[plain+1:]
	}
}

// plainPrefix returns how many bytes at the start of text are valid UTF-8 that needs no escape.
func plainPrefix(text []byte) (length int) {
	for len(text)-length >= 8 && startsWithPlainWord(text[length:]) {
		length += 8
	}
	if length > 0 && len(text)-length < 8 && startsWithPlainWord(text[len(text)-8:]) {
		return len(text)
	}
	for length < len(text) {
		if c := text[length]; c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' {
			length++
			continue
		}
		_, size := utf8.DecodeRune(text[length:])
		if size == 1 {
			break
		}
		length += size
	}
	return length
}

// startsWithPlainWord reports whether the first eight bytes are ASCII that needs no escape. Subtracting n
// from each byte sets a high bit if one of them is below n.
func startsWithPlainWord(text []byte) bool {
	const eachByte = 0x0101010101010101
	word := binary.LittleEndian.Uint64(text)
	control := word - eachByte*' '
	quote := (word ^ eachByte*'"') - eachByte
	backslash := (word ^ eachByte*'\\') - eachByte
	return (word|control|quote|backslash)&(eachByte*0x80) == 0
}

// AppendLatin1 appends a string with one character, U+0000 to U+00FF, for each byte.
func AppendLatin1(dst, data []byte) []byte {
	dst = append(dst, '"')
	for _, c := range data {
		if c >= ' ' && c <= '~' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else {
			dst = appendEscape(dst, c)
		}
	}
	return append(dst, '"')
}

func appendEscape(dst []byte, c byte) []byte {
	const digits = "0123456789ABCDEF"
	if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
		return append(dst, '\\', `"\bfnrt`[i])
	}
	return append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
}

// AppendFloat appends the shortest digits of a number with 32 or 64 bits, with an exponent where JavaScript
// has one. NaN and the infinities become strings.
func AppendFloat(dst []byte, number float64, bits int) []byte {
	switch magnitude := math.Abs(number); {
	case magnitude == 0 || magnitude >= 1e-6 && magnitude < 1e21:
		return strconv.AppendFloat(dst, number, 'f', -1, bits)
	case math.IsNaN(number):
		return append(dst, `"NaN"`...)
	case math.IsInf(number, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(number, -1):
		return append(dst, `"-Infinity"`...)
	}
	return strconv.AppendFloat(dst, number, 'e', -1, bits)
}

// HasHugeExponent reports whether a number's exponent is beyond ±1000, which makes exact arithmetic costly.
func HasHugeExponent(literal string) bool {
	i := strings.IndexAny(literal, "eE")
	if i < 0 {
		return false
	}
	exponent, err := strconv.Atoi(literal[i+1:])
	return err != nil || exponent < -1000 || exponent > 1000
}
