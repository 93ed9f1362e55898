package schema

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Guards lists the keys that decide who gets in and what they may do. Each maps to the values that grant the
// least, separated by "|", or to "" if it has no such value.
//
// Other keys are read leniently, without trailing comments, quotes and invisible characters. That must not
// grant what Apache's software denies: it reads allow.everyone.if.no.acl.found="true" as false. So a guard
// has Java's reading, unless the lenient one grants the least.
type Guards map[string]string

// Has reports whether a key is a guard. Every password is one.
func (g Guards) Has(k *Key) bool {
	_, listed := g[k.Name]
	return listed || k.Type == Password
}

// Closed returns the value that grants the least, if that is what a text means when read leniently.
func (g Guards) Closed(k *Key, text string) (value string, ok bool) {
	cleaned, _ := k.Clean(text)
	for closed := range strings.SplitSeq(g[k.Name], "|") {
		if closed != "" && strings.EqualFold(textfile.Trim(cleaned), closed) {
			return closed, true
		}
	}
	return "", false
}

// Read returns the value of a guard. Its messages never quote the value, which may be a secret.
func (g Guards) Read(k *Key, p textfile.Property) (value, warning string, err error) {
	cleaned, warning := k.Clean(p.Value)
	if closed, ok := g.Closed(k, p.Value); ok {
		return closed, warning, nil
	}
	const why = ", as in Apache's software, because the key controls access"
	switch value = Trim(p.JavaValue()); {
	case p.HiddenFromJava:
		return "", "", fmt.Errorf("%s controls access, and Apache's software reads this setting differently: remove the byte order mark or the invisible character before or after its name, or at the start of a continuation line", k.Name)
	case value != Trim(p.Value) && k.Type == Password && !strings.Contains(k.Name, ".super"):
		warning = k.Name + ": the characters outside ASCII are read as Latin-1, as in Apache's software, and " +
			`also as UTF-8; write \uXXXX for a Unicode character`
	case value != Trim(p.Value):
		warning = k.Name + ": the characters outside ASCII are read as Latin-1" + why +
			`. Release 5baad62 read them as UTF-8; to keep that meaning, write each as \uXXXX`
	case textfile.Trim(cleaned) != value:
		warning = k.Name + ": quotes, comments and invisible characters are part of the value" + why
	}
	return value, warning, nil
}

// Trim removes what Java's String.trim does: spaces and control characters, but no other white space.
func Trim(s string) string { return strings.TrimFunc(s, isJavaSpace) }
