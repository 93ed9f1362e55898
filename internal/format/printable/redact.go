package printable

import (
	"regexp"
	"strings"
	"sync"
)

// Hidden replaces a secret.
const Hidden = "[hidden]"

const (
	afterScheme = "://"
	secretNames = `password|passwd|pwd|secret|token|signature|(api|access|secret)[_.-]?key`
)

func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	onlyScheme = lazyRegexp(`^\s*[a-zA-Z][\w+.:-]*$`)
	// userInfo extends to the last "@", because people paste passwords without escaping "/" and "@". So it also
	// matches in https://host:8443/a@b, where 8443/a could be a password.
	userInfo = lazyRegexp(`^[^\s/:\[]*:.+@`)
	// portAndVoterID matches what only looks like a password: 1@C://a:9093,2@C://b:9093.
	portAndVoterID = lazyRegexp(`^[^:]*:\d+\s*,[,\s]*\d+@`)

	secretParameter = lazyRegexp(`(?i)([?&;][\w.-]*(` + secretNames + `)=)[^&\s"]+`)
)

// RedactURLs returns a text in which Hidden replaces the user and password of each URL that has a password,
// and the values of parameters such as client_secret. The URLs need not be valid. One ends at white space,
// unless the text begins with it, as the value of a setting does.
func RedactURLs(text string) string {
	if !strings.Contains(text, afterScheme) {
		return text
	}
	parts := strings.Split(text, afterScheme)
	for i := 1; i < len(parts); i++ {
		url, rest := parts[i], ""
		beginsText := i == 1 && onlyScheme().MatchString(parts[0])
		if end := strings.IndexAny(url, " \t\r\n"); end >= 0 && !beginsText {
			url, rest = url[:end], url[end:]
		}
		url = secretParameter().ReplaceAllString(url, "${1}"+Hidden)
		if !portAndVoterID().MatchString(url) {
			url = userInfo().ReplaceAllString(url, Hidden+"@")
		}
		parts[i] = url + rest
	}
	return strings.Join(parts, afterScheme)
}

// IsRedactedURL reports whether a value looks like one that RedactURLs has changed.
func IsRedactedURL(value string) bool {
	_, url, _ := strings.Cut(value, afterScheme)
	return strings.Contains(url, Hidden)
}
