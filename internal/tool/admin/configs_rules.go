package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/format/namepattern"
	"github.com/kalda/kalda/internal/tool/cli"
)

// This file holds what kafka-configs does only for the kalda.topic.rules keys. Apache's tool does not know
// them, so their patterns need not follow its rules for brackets and commas.

// beginsWithTopicPattern reports whether the text of --add-config, from the start of a setting on, sets a
// rule that is a regular expression.
func beginsWithTopicPattern(text string) bool {
	key, _, _ := strings.Cut(text, "=")
	return config.IsTopicPattern(strings.TrimSpace(key))
}

// isOneBracket reports whether the first bracket of a value is closed by its last character. That holds for
// [[a-z]{1,30}], but not for the expression [a-z]+-[0-9].
func isOneBracket(value string) bool {
	depth := 0
	for i, c := range value {
		switch c {
		case '[':
			depth++
		case ']':
			depth--
		}
		if depth == 0 {
			return i == len(value)-1
		}
	}
	return false
}

// reviewTopicRules says what a change of the brokers' defaults does to the rules for topics.
func reviewTopicRules(env *cli.Env, add []setting, remove []string) {
	changesRule := slices.ContainsFunc(remove, config.IsTopicRule)
	for _, s := range add {
		changesRule = changesRule || config.IsTopicRule(s.key)
		if config.IsTopicPattern(s.key) {
			for _, warning := range namepattern.PrefixWarnings(s.value) {
				env.Warnf("%s: %s", s.key, warning)
			}
		}
	}
	if changesRule {
		fmt.Fprintln(env.Err, "Note: the rules in the controllers' files still apply. A stored rule adds to them, and cannot loosen them.")
	}
}
