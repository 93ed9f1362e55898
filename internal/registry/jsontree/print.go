package jsontree

import (
	"encoding/binary"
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
	copied := 0
	for i := plainPrefix(text); i < len(text); i++ {
		c := text[i]
		if c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' {
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if size > 1 {
			i += size - 1
			continue
		}
		dst = append(dst, text[copied:i]...)
		copied = i + 1
		if r == utf8.RuneError {
			dst = utf8.AppendRune(dst, r)
		} else {
			dst = appendEscape(dst, c)
		}
	}
	dst = append(dst, text[copied:]...)
	return append(dst, '"')
}

// plainPrefix returns how many bytes at the start of text are known to be ASCII that needs no escape. It
// tests eight at a time: subtracting n from each byte sets a high bit if one of them is below n.
func plainPrefix(text []byte) (length int) {
	const eachByte = 0x0101010101010101
	for ; len(text) >= 8; text = text[8:] {
		word := binary.LittleEndian.Uint64(text)
		control := word - eachByte*' '
		quote := (word ^ eachByte*'"') - eachByte
		backslash := (word ^ eachByte*'\\') - eachByte
		if (word|control|quote|backslash)&(eachByte*0x80) != 0 {
			break
		}
		length += 8
	}
	return length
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

// HasHugeExponent reports whether a number's exponent is beyond ±1000, which makes exact arithmetic costly.
func HasHugeExponent(literal string) bool {
	i := strings.IndexAny(literal, "eE")
	if i < 0 {
		return false
	}
	exponent, err := strconv.Atoi(literal[i+1:])
	return err != nil || exponent < -1000 || exponent > 1000
}
