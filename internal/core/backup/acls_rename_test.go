package backup

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// parseACLs takes words such as "+ann:old" and "-bob:prefix*", which allow or deny all operations.
func parseACLs(text string) (acls []backupfile.ACL) {
	for word := range strings.FieldsSeq(text) {
		user, name, _ := strings.Cut(word[1:], ":")
		a := backupfile.ACL{
			ResourceType: resourceTopic, ResourceName: name, PatternType: patternLiteral,
			Principal: "User:" + user, Host: "*", Operation: int8(acl.All), Permission: int8(acl.Allow),
		}
		if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
			a.ResourceName, a.PatternType = prefix, patternPrefixed
		}
		if word[0] == '-' {
			a.Permission = int8(acl.Deny)
		}
		if name == acl.ClusterName {
			a.ResourceType = int8(acl.Cluster)
		}
		acls = append(acls, a)
	}
	return acls
}

func TestRenameOpensNothing(t *testing.T) {
	for name, test := range map[string]struct {
		saved, present, inherited string
		elsewhere, widens         bool
	}{
		"unchanged":                   {saved: "+a:* -b:old", present: "+a:* -b:old"},
		"denied since":                {saved: "+a:*", present: "+a:* -a:old", inherited: "-a:new"},
		"denied in another cluster":   {present: "+a:* -a:o*", inherited: "-a:new", elsewhere: true},
		"guarded since":               {present: "+a:old", inherited: "+a:new"},
		"another topic of that name":  {present: "+a:old", elsewhere: true},
		"another team's prefix":       {saved: "+a:old", present: "+a:old +b:n*", widens: true},
		"a prefix for everybody":      {saved: "+a:old", present: "+a:old +*:n*", widens: true},
		"an original for everybody":   {saved: "+*:old", present: "+*:old +b:n*"},
		"withdrawn from the original": {saved: "+a:old", present: "+a:n*", widens: true},
		"allowed only in the backup":  {saved: "+a:old", present: "+a:n*", elsewhere: true},
		"the operator's prefix":       {present: "+op:n* +op:kafka-cluster"},
		"no operator after all":       {present: "+b:n* +*:kafka-cluster -b:kafka-cluster", widens: true},
	} {
		r := Rename{
			From: "old", To: "new", BesideOriginal: !test.elsewhere,
			Saved: parseACLs(test.saved), Present: parseACLs(test.present),
		}
		if _, widens := r.Widening(); widens != test.widens || !slices.Equal(r.Inherited(), parseACLs(test.inherited)) {
			t.Errorf("%s: widens %v, inherits %v", name, widens, r.Inherited())
		}
	}
}
