package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/core/rights"
)

// Format returns a state as YAML in Kalda's own form. The text depends only on the state, and holds no
// control characters.
func Format(state *desired.State) string {
	var text strings.Builder
	if len(state.Topics)+len(state.Users) == 0 {
		return "topics: {}\n"
	}
	if len(state.Topics) > 0 {
		text.WriteString("topics:\n")
	}
	for i := range state.Topics {
		writeEntry(&text, state.Topics[i].Name, topicLines(&state.Topics[i]))
	}
	if len(state.Users) > 0 {
		text.WriteString("users:\n")
	}
	for i := range state.Users {
		name := state.Users[i].Name
		if strings.HasPrefix(name, "User:") { // The reader takes one such prefix off.
			name = "User:" + name
		}
		writeEntry(&text, name, userLines(&state.Users[i]))
	}
	return text.String()
}

func writeEntry(text *strings.Builder, name string, lines []string) {
	const maxImplicitKey = 1000 // YAML needs a question mark before a key of over 1,024 characters.
	if key := quote(name); len(key) > maxImplicitKey {
		fmt.Fprintf(text, "  ? %s\n  :", key)
	} else {
		fmt.Fprintf(text, "  %s:", key)
	}
	if len(lines) == 0 {
		text.WriteString(" {}")
	}
	for _, line := range lines {
		text.WriteString("\n    " + line)
	}
	text.WriteString("\n")
}

func topicLines(t *desired.Topic) (lines []string) {
	if t.Delete {
		return []string{"delete: true"}
	}
	if t.Partitions > 0 {
		lines = append(lines, fmt.Sprint("partitions: ", t.Partitions))
	}
	if t.ReplicationFactor > 0 {
		lines = append(lines, fmt.Sprint("replicas: ", t.ReplicationFactor))
	}
	if len(t.Config) > 0 {
		lines = append(lines, "config:")
	}
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		lines = append(lines, "  "+quote(key)+": "+settingScalar(key, t.Config[key]))
	}
	return lines
}

// settingScalar leaves numbers and booleans without quotes, and gives a unit to those that the reader knows.
func settingScalar(key, value string) string {
	readable := desired.Readable(key, value)
	if back, err := SettingValue(key, readable); readable != value && err == nil && back == value {
		return readable
	}
	isNumber := strings.Trim(value, "-.0123456789") == "" && strings.ContainsAny(value, "0123456789")
	if isNumber || value == "true" || value == "false" {
		return value
	}
	return quote(value)
}

func userLines(u *desired.User) (lines []string) {
	switch {
	case u.Delete:
		return []string{"delete: true"}
	case u.External:
		lines = append(lines, "login: "+externalLogin)
	case len(u.Mechanisms) == 1:
		lines = append(lines, "login: "+strings.ToLower(u.Mechanisms[0]))
	case len(u.Mechanisms) > 1:
		lines = append(lines, "login: "+strings.ToLower(flowList(u.Mechanisms)))
	}
	for _, kind := range rights.Kinds() {
		if names := u.Rights.Names(kind); len(names) > 0 {
			lines = append(lines, rightKeys[kind]+": "+flowList(names))
		}
	}
	if len(u.Rights.Plain) > 0 {
		lines = append(append(lines, "acls:"), aclLines(u.Rights.Plain)...)
	}
	if len(u.Quotas) > 0 {
		lines = append(lines, "quota:")
	}
	for _, key := range slices.Sorted(maps.Keys(u.Quotas)) {
		lines = append(lines, "  "+key+": "+desired.ReadableQuota(key, u.Quotas[key]))
	}
	return lines
}

// aclLines joins neighbours that differ only in their operations.
func aclLines(acls []rights.ACL) (lines []string) {
	var named []string
	for i, a := range acls {
		named = append(named, word(a.Operation))
		if i+1 < len(acls) {
			next := acls[i+1]
			next.Operation = a.Operation
			if next == a {
				continue
			}
		}
		lines = append(lines, "  - "+aclText(a, named))
		named = nil
	}
	return lines
}

func aclText(a rights.ACL, operations []string) string {
	parts := []string{"resource: " + word(a.Resource)}
	switch {
	case a.Resource == acl.Cluster && a.Type == acl.Literal:
	case strings.Contains(a.Name, "*") && a.Pattern != rights.ParsePattern(a.Resource, acl.Wildcard):
		parts = append(parts, "name: "+quote(a.Name), "pattern: "+word(a.Type))
	default:
		parts = append(parts, "name: "+quote(rights.PatternText(a.Pattern)))
	}
	parts = append(parts, "operations: "+flowList(operations))
	if a.Permission != acl.Allow {
		parts = append(parts, "permission: "+word(a.Permission))
	}
	if a.Host != acl.Wildcard {
		parts = append(parts, "host: "+quote(a.Host))
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

func flowList(items []string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = quote(item)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// notText holds the words that YAML 1.1 or 1.2 reads as a boolean or as no value.
var notText = []string{"true", "false", "yes", "no", "on", "off", "y", "n", "null"}

// quote returns a text in a form that every YAML parser reads as that text. YAML has all of Go's escapes.
func quote(text string) string {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	lower := strings.ToLower(text)
	startsWithLetter := text != "" && strings.IndexByte(letters, lower[0]) >= 0
	isPlain := strings.Trim(lower, letters+"0123456789._-*@+") == ""
	if startsWithLetter && isPlain && !slices.Contains(notText, lower) {
		return text
	}
	return strconv.Quote(text)
}
