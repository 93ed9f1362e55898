package authn

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
)

// matchTimeout bounds a pattern that backtracks on a client's subject.
const matchTimeout = time.Second

// mappingRules is ssl.principal.mapping.rules (KIP-371): the first rule that matches a certificate's whole
// subject gives the user's name.
type mappingRules []mappingRule

type mappingRule struct {
	whole, pattern *regexp2.Regexp // nil for DEFAULT
	replacement    string
	letterCase     string // L, U or empty
}

// parseMappingRules reads a list of DEFAULT and RULE:pattern/replacement/[L|U]. Patterns may hold commas.
func parseMappingRules(text string) (rules mappingRules, err error) {
	const part = `((?:\\.|[^\\/])*)/`
	syntax := regexp.MustCompile(`^(?:DEFAULT|RULE:` + part + part + `([LU]?))\s*(?:,[\s,]*|$)`)
	for text = strings.TrimSpace(text); text != ""; {
		m := syntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("expected DEFAULT or RULE:pattern/replacement/[L|U] at %q", text)
		}
		rule := mappingRule{replacement: m[2], letterCase: m[3]}
		if strings.HasPrefix(text, "RULE:") {
			if rule.pattern, err = compilePattern(m[1]); err == nil {
				rule.whole, err = compilePattern(`\A(?:` + m[1] + `)\z`)
			}
			if err != nil {
				return nil, err
			}
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
	return rules, nil
}

// compilePattern gives \w, \d and \s their ASCII meaning, as Java does. Syntax that regexp2 would accept with
// another meaning is refused.
func compilePattern(pattern string) (*regexp2.Regexp, error) {
	if regexp.MustCompile(`(?:^|[^\\])\\[QhHRV]|\[[^\]]*&&`).MatchString(pattern) {
		return nil, fmt.Errorf(`%s: \Q, \h, \R, \V and && in a class are not supported`, pattern)
	}
	re, err := regexp2.Compile(pattern, regexp2.RE2)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = matchTimeout
	return re, nil
}

func (rules mappingRules) user(subject string) (string, error) {
	for _, rule := range rules {
		if rule.pattern == nil {
			return subject, nil
		}
		switch matches, err := rule.whole.MatchString(subject); {
		case err != nil:
			return "", err
		case matches:
			return rule.apply(subject)
		}
	}
	return "", fmt.Errorf("none of ssl.principal.mapping.rules applies to %s", subject)
}

// apply replaces every match, as Apache does. That differs from the whole match if the pattern is lazy.
func (r mappingRule) apply(subject string) (string, error) {
	name, err := r.pattern.ReplaceFunc(subject, r.expand, -1, -1)
	switch r.letterCase {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, err
}

// expand follows Java: a backslash escapes, and $12 is group 1 and a "2" unless there are 12 groups. A
// reference to no group is literal.
func (r mappingRule) expand(m regexp2.Match) string {
	reference := regexp.MustCompile(`\\.|\$\d+|\$\{\w+\}`)
	return reference.ReplaceAllStringFunc(r.replacement, func(text string) string {
		if text[0] == '\\' {
			return text[1:]
		}
		if group := m.GroupByName(strings.Trim(text, "${}")); group != nil {
			return group.String()
		}
		for end := len(text); end > 1; end-- {
			if n, err := strconv.Atoi(text[1:end]); err == nil && slices.Contains(r.pattern.GetGroupNumbers(), n) {
				return m.GroupByNumber(n).String() + text[end:]
			}
		}
		return text
	})
}
