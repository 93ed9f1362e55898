package manual

import (
	"regexp"
	"strings"
)

// block is a fenced block as a reader copies it, without the indentation of its list item.
type block struct {
	line int
	text string
}

var fenced = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")

func blocks(page, language string) (found []block) {
	for _, at := range fenced.FindAllStringSubmatchIndex(page, -1) {
		indent, label, body := page[at[2]:at[3]], page[at[4]:at[5]], page[at[6]:at[7]]
		if label == language {
			text := strings.ReplaceAll("\n"+body, "\n"+indent, "\n")[1:]
			found = append(found, block{strings.Count(page[:at[0]], "\n") + 1, text})
		}
	}
	return found
}

var continuation = regexp.MustCompile(`\\\n *`)

// Commands returns the lines of the shell blocks in a text. It joins a line that ends in a backslash to the next.
func Commands(text string) (commands []string) {
	for _, b := range blocks(text, "sh") {
		joined := continuation.ReplaceAllString(strings.TrimSpace(b.text), "")
		commands = append(commands, strings.Split(joined, "\n")...)
	}
	return commands
}
