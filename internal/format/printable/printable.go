// Package printable prepares texts for a terminal, a log or a page.
//
// Name and Line escape what clients chose. A group's name may hold any bytes, so it could forge a line of a
// report, or send commands to the terminal. RedactURLs hides the credentials inside URLs, for every place
// that shows a setting or a message.
package printable

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name returns an ordinary name as it is, and any other as a quoted Go string, which shows where it ends.
func Name(name string) string {
	isUnusual := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-:/@=,+*", r)
	}
	if name == "" || strings.ContainsFunc(name, isUnusual) {
		return strconv.Quote(name)
	}
	return name
}

// Names applies Name to each name.
func Names(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = Name(name)
	}
	return quoted
}

// Line replaces line breaks, control characters and invalid bytes by Go's escapes. It is for a whole message,
// and changes nothing that Name or Line has returned.
func Line(text string) string {
	var line strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		character := text[:size]
		if !unicode.IsPrint(r) || r == utf8.RuneError {
			character = strings.Trim(strconv.Quote(character), `"`)
		}
		line.WriteString(character)
		text = text[size:]
	}
	return line.String()
}
