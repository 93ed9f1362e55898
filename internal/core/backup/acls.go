package backup

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// Codes of Kafka's protocol.
const (
	resourceTopic   = 2
	patternLiteral  = 3
	patternPrefixed = 4
)

// TopicACLs returns the ACLs that apply to some topics, each narrowed to one topic under its new name. So
// they grant and deny the same for those topics, and nothing for any other. newNames is keyed by old names.
func TopicACLs(acls []backupfile.ACL, newNames map[string]string) (narrowed []backupfile.ACL) {
	for _, topic := range slices.Sorted(maps.Keys(newNames)) {
		for _, a := range acls {
			literal := a.PatternType == patternLiteral && (a.ResourceName == topic || a.ResourceName == "*")
			prefixed := a.PatternType == patternPrefixed && strings.HasPrefix(topic, a.ResourceName)
			if a.ResourceType == resourceTopic && (literal || prefixed) {
				a.PatternType, a.ResourceName = patternLiteral, newNames[topic]
				narrowed = append(narrowed, a)
			}
		}
	}
	return narrowed
}

// MissingACLs returns each wanted ACL that is not among the present ones, once.
func MissingACLs(wanted, present []backupfile.ACL) (missing []backupfile.ACL) {
	seen := map[backupfile.ACL]bool{}
	for _, a := range present {
		seen[a] = true
	}
	for _, a := range wanted {
		if !seen[a] {
			seen[a] = true
			missing = append(missing, a)
		}
	}
	return missing
}
