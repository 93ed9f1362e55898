package zkauth

import (
	"errors"
	"strings"
)

// maxTokenBytes is the RFC's limit for a response.
const maxTokenBytes = 4096

const whitespace = " \t\r\n"

var errMalformed = errors.New("the DIGEST-MD5 token is malformed")

// directives are the name=value pairs of a token, by their names in lower case.
type directives map[string]string

func parseDirectives(token []byte) (directives, error) {
	if len(token) > maxTokenBytes {
		return nil, errMalformed
	}
	d, rest := directives{}, string(token)
	for {
		rest = strings.TrimLeft(rest, whitespace+",")
		if rest == "" {
			return d, nil
		}
		name, after, ok := strings.Cut(rest, "=")
		name = strings.ToLower(strings.TrimRight(name, whitespace))
		if _, repeated := d[name]; repeated || !ok {
			return nil, errMalformed
		}
		if d[name], rest, ok = cutValue(strings.TrimLeft(after, whitespace)); !ok {
			return nil, errMalformed
		}
	}
}

// cutValue splits a plain or quoted value from the start of s.
func cutValue(s string) (value, rest string, ok bool) {
	if !strings.HasPrefix(s, `"`) {
		value, rest, _ = strings.Cut(s, ",")
		return strings.TrimRight(value, whitespace), rest, true
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] == '"' {
			return b.String(), s[i+1:], true
		}
		if s[i] == '\\' && i+1 < len(s) {
			i++
		}
		b.WriteByte(s[i])
	}
	return "", "", false
}

func quote(value string) string {
	return `"` + strings.ReplaceAll(strings.ReplaceAll(value, `\`, `\\`), `"`, `\"`) + `"`
}
