package startscript

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/kalda/kalda/internal/format/textfile"
)

// flag is one argument for Java.
type flag struct {
	word     string
	spelling string // the word with its quotes, which ZooKeeper's strict keys refuse
	variable string // where it came from
}

// property returns what a -D flag sets. For another flag, name is empty.
func (f flag) property() (name, value string) {
	if setting, ok := strings.CutPrefix(f.word, "-D"); ok {
		name, value, _ = strings.Cut(setting, "=")
	}
	return name, value
}

func literalFlags(words []string) []flag {
	flags := make([]flag, len(words))
	for i, word := range words {
		flags[i] = flag{word: word, spelling: quote(word)}
	}
	return flags
}

// quote adds the quotes that textfile.SplitWords needs to return the word unchanged.
func quote(word string) string {
	if !strings.ContainsAny(word, `"'`) && !strings.ContainsFunc(word, unicode.IsSpace) {
		return word
	}
	return `"` + strings.ReplaceAll(word, `"`, `"'"'"`) + `"`
}

// splitScriptVariable splits a variable that a script expands. The shell splits it at white space and gives
// quotes no meaning. Kalda lets quotes keep a value with spaces together. But they never reach into the next
// flag, or else an apostrophe in a password would hide the flag that requires logins.
func splitScriptVariable(value string) (flags []flag) {
	if value == "" {
		return nil
	}
	nextFlag := regexp.MustCompile(`\s["']?(-D|-X|-javaagent:|@)`)
	groupQuote := "" // is open around several flags, as in a line of an env file that keeps its quotes
	for value != "" {
		end := len(value)
		if at := nextFlag.FindStringIndex(value); at != nil {
			end = at[0] + 1
		}
		part := strings.TrimSpace(value[:end])
		value = value[end:]
		for part != "" {
			length, balanced := wordLength(part)
			word := part[:length]
			part = strings.TrimSpace(part[length:])
			switch {
			case balanced:
				flags = append(flags, flag{word: textfile.SplitWords(word)[0], spelling: word})
				continue
			case groupQuote != "" && strings.HasSuffix(word, groupQuote):
				word, groupQuote = strings.TrimSuffix(word, groupQuote), ""
			case hasAnyPrefix(word, `"`, "'"):
				word, groupQuote = word[1:], word[:1]
			}
			flags = append(flags, flag{word: word, spelling: quote(word)})
		}
	}
	return flags
}

// wordLength measures the first word of a text. If a quote in it is never closed, it ends at the first space.
func wordLength(text string) (length int, balanced bool) {
	open, firstSpace := rune(0), len(text)
	for i, r := range text {
		switch {
		case unicode.IsSpace(r) && open == 0:
			return i, true
		case unicode.IsSpace(r):
			firstSpace = min(firstSpace, i)
		case r == open:
			open = 0
		case open == 0 && (r == '"' || r == '\''):
			open = r
		}
	}
	if open != 0 {
		return firstSpace, false
	}
	return len(text), true
}

// splitArgumentFile splits an @file by the rules of the java command. Outside quotes, # begins a comment.
// Inside them, a backslash escapes a character or continues the line. The end of a line closes a quote.
func splitArgumentFile(text string) (words []string) {
	const space = " \t\f\n"
	escapes := strings.NewReplacer("n", "\n", "r", "\r", "t", "\t", "f", "\f")
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text) + "\n"
	var word strings.Builder
	open := ""
	for text != "" {
		c := text[:1]
		text = text[1:]
		switch {
		case c == "\n" || open == "" && strings.Contains(space, c):
			if word.Len() > 0 {
				words = append(words, word.String())
			}
			word.Reset()
			open = ""
		case open == "" && c == "#":
			text = text[strings.IndexByte(text, '\n'):]
		case open == "" && (c == `"` || c == "'"):
			open = c
		case c == open:
			open = ""
		case open != "" && c == `\` && text[0] == '\n':
			text = strings.TrimLeft(text, space)
		case open != "" && c == `\`:
			word.WriteString(escapes.Replace(text[:1]))
			text = text[1:]
		default:
			word.WriteString(c)
		}
	}
	if word.Len() > 0 {
		words = append(words, word.String())
	}
	return words
}
