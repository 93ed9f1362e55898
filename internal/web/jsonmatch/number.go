package jsonmatch

import (
	"bytes"
	"cmp"
	"strconv"
)

// number is sign × 0.digits × 10^exponent. Unlike a float64, it tells all 64-bit ids and decimals apart.
type number struct {
	sign     int
	digits   []byte // without leading or trailing zeros
	exponent int64
}

// parse sets n to a JSON number, or returns false. It reuses n's memory.
func (n *number) parse(text []byte) bool {
	text, negative := bytes.CutPrefix(text, []byte("-"))
	whole, rest := cutDigits(text)
	if len(whole) == 0 || len(whole) > 1 && whole[0] == '0' {
		return false
	}
	var fraction []byte
	if len(rest) > 1 && rest[0] == '.' {
		fraction, rest = cutDigits(rest[1:])
	}
	n.exponent = int64(len(whole))
	if len(rest) > 0 {
		if rest[0] != 'e' && rest[0] != 'E' {
			return false
		}
		exponent, err := strconv.ParseInt(string(rest[1:]), 10, 32)
		if err != nil {
			return false
		}
		n.exponent += exponent
	}
	all := append(append(n.digits[:0], whole...), fraction...)
	significant := bytes.TrimLeft(all, "0")
	n.exponent -= int64(len(all) - len(significant))
	n.digits = append(all[:0], bytes.TrimRight(significant, "0")...)
	switch {
	case len(n.digits) == 0:
		n.sign = 0
	case negative:
		n.sign = -1
	default:
		n.sign = 1
	}
	return true
}

func cutDigits(text []byte) (digits, rest []byte) {
	i := 0
	for i < len(text) && text[i] >= '0' && text[i] <= '9' {
		i++
	}
	return text[:i], text[i:]
}

func (n *number) compare(other *number) int {
	if n.sign != other.sign {
		return cmp.Compare(n.sign, other.sign)
	}
	return n.sign * cmp.Or(cmp.Compare(n.exponent, other.exponent), bytes.Compare(n.digits, other.digits))
}
