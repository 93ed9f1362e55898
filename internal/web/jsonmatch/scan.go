package jsonmatch

import "bytes"

// items reads the members of an object or the elements of an array. It does not validate them.
type items struct {
	rest []byte // follows the opening bracket or the last item
}

// next returns the text of the next name or value, or nil at the end.
func (it *items) next() []byte {
	for i, c := range it.rest {
		if c == '}' || c == ']' {
			break
		}
		if c > ' ' && c != ',' && c != ':' {
			item := it.rest[i : i+valueLength(it.rest[i:])]
			it.rest = it.rest[i+len(item):]
			return item
		}
	}
	return nil
}

// valueLength returns the length of the value at the start of data, which is at least 1.
func valueLength(data []byte) int {
	switch data[0] {
	case '"':
		return stringLength(data)
	case '{', '[':
		return containerLength(data)
	}
	for i := 1; i < len(data); i++ {
		if c := data[i]; c <= ' ' || c == ',' || c == '}' || c == ']' {
			return i
		}
	}
	return len(data)
}

func stringLength(data []byte) int {
	for end := 1; ; {
		i := bytes.IndexByte(data[end:], '"')
		if i < 0 {
			return len(data)
		}
		end += i + 1
		backslashes := 0
		for data[end-2-backslashes] == '\\' { // The opening quote ends this loop.
			backslashes++
		}
		if backslashes%2 == 0 {
			return end
		}
	}
}

func containerLength(data []byte) int {
	for i, depth := 0, 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			i += stringLength(data[i:]) - 1
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return len(data)
}
