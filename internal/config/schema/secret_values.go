package schema

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/textfile"
)

// Hidden replaces a secret in a value or a message.
const Hidden = printable.Hidden

// secretForms matches the start of a text that is a secret, whichever key it is set under.
var secretForms = lazyRegexp(strings.Join([]string{
	`-*BEGIN [A-Z0-9 ]*PRIVATE KEY`,
	// Base64 of a private key or a PKCS12 store, of a PEM file, or of a JKS store.
	`(^|[^A-Za-z0-9])(MII|MI[G-H].AgE|M[C-H].CAQ|LS0tLS1|/u3\+7Q)[A-Za-z0-9+/]{50}`,
	`eyJ[\w-]{8,}\.[\w-]{8,}\.`, // a JSON Web Token
	// The options of a JAAS login module.
	`(?i:\s(required|requisite|sufficient|optional)\s+[\w.-]+\s*=)`,
	`(?i:(^|[\s"'\[,;])(password|clientSecret)\s*=|(^|\s)user_\S+\s*=\s*")`,
}, "|"))

// urlWithPassword matches the part of a URL that holds a user's name and password.
var urlWithPassword = lazyRegexp(`://[^/\s:@]*:[^/\s@]+@([^/\s,]*@)?`)

// portAndVoterID matches what only looks like a password in 1@CONTROLLER://a:9093,2@CONTROLLER://b:9093.
var portAndVoterID = lazyRegexp(`:\d+,+\d+@$`)

// keyMaterialLine matches a line of a PEM block, which may be commented out.
var keyMaterialLine = lazyRegexp(`^[#!\s]*[A-Za-z0-9+/]{20,}=*[\s\\]*$`)

// IsKeyMaterial reports whether a line of a file looks like one from the middle of a private key.
func IsKeyMaterial(line string) bool { return keyMaterialLine().MatchString(line) }

// HideSecret replaces the rest of a text with Hidden, from the first secret that is recognizable by its form,
// such as a private key.
func HideSecret(text string) string {
	const shortestForm = len("password=")
	if len(text) < shortestForm {
		return text
	}
	if at := secretForms().FindStringIndex(text); at != nil {
		return text[:at[0]] + Hidden
	}
	return text
}

// HideSecret hides the recognizable secrets in a value of this key. It leaves the value of a password key
// alone, because that is never shown. The password in a URL is kept only under a key that ends in ".url",
// where it is used. Whoever shows a value also calls printable.RedactURLs.
func (k *Key) HideSecret(value string) string {
	if k.Type == Password {
		return value
	}
	if strings.Contains(value, "@") && !strings.HasSuffix(k.Name, ".url") {
		value = urlWithPassword().ReplaceAllStringFunc(value, func(match string) string {
			if portAndVoterID().MatchString(match) {
				return match
			}
			return "://" + Hidden + "@"
		})
	}
	return HideSecret(value)
}

// RemoveSecret removes a secret that was put into a value by mistake, and returns a warning if it did. Doing
// so while the configuration is read means that no later message can leak the secret. A path that exists is
// not changed, since a server may have stored data under that name. Check rejects a path that was changed.
func (f SecretFilter) RemoveSecret(k *Key, value string) (cleaned, warning string) {
	existsWithSecret := func(path string) bool {
		_, err := os.Stat(path)
		_, found := f.removeSecret(k, path)
		return err == nil && found != ""
	}
	cleaned, warning = f.removeSecret(k, value)
	if warning != "" && k.IsPath() && slices.ContainsFunc(append(ParseList(value), value), existsWithSecret) {
		return value, ""
	}
	return cleaned, warning
}

func (f SecretFilter) removeSecret(k *Key, value string) (cleaned, warning string) {
	if k.Type == Password {
		return value, ""
	}
	if end, joined := f.findJoinedSecret(value); joined != nil {
		return k.HideSecret(value[:end]) + Hidden,
			fmt.Sprintf("the value of %s includes a setting of %s, which needs a line of its own", k.Name, joined.Name)
	}
	cleaned = k.HideSecret(value)
	if cleaned != value {
		warning = "the value of " + k.Name + " holds a private key, a password or a token, which is neither used nor shown; it belongs under another configuration key"
	}
	return cleaned, warning
}

// findJoinedSecret finds a secret key that is set within a value, and the position after its "=".
func (f SecretFilter) findJoinedSecret(value string) (end int, joined *Key) {
	const longestKey = 100
	value, _ = textfile.CutComment(value)
	for _, at := range assignment().FindAllStringSubmatchIndex(value, -1) {
		for start := max(at[2], at[3]-longestKey); start < at[3]; start++ {
			if k := f.Lookup(value[start:at[3]]); k != nil && k.Type == Password {
				return at[1], k
			}
		}
	}
	return 0, nil
}

// checkPath rejects a path from which RemoveSecret has removed something, so that no directory gets that
// name.
func (k *Key) checkPath(value string) error {
	if k.IsPath() && strings.Contains(value, Hidden) {
		return invalidValueError(k, value, "The path contains a secret, or the key=value text of a secret setting")
	}
	return nil
}
