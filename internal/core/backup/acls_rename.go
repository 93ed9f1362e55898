package backup

import (
	"slices"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// Rename is a topic that is restored under a new name. The destination's ACLs for the old name do not apply
// to the copy, and those for the new name do. Either can make it more open than its original.
type Rename struct {
	From, To string
	// Saved are the backup's ACLs, and Present the destination's.
	Saved, Present []backupfile.ACL
	// BesideOriginal means that the destination still has the topic, so only its present ACLs count.
	BesideOriginal bool
}

// narrow returns the ACLs of a topic as ACLs of the copy.
func (r Rename) narrow(acls []backupfile.ACL, topic string) []backupfile.ACL {
	return TopicACLs(acls, map[string]string{topic: r.To})
}

// Inherited returns the ACLs that the copy needs beside the backup's: the present denials of the old name.
// A copy without any ACL gets all those of its original, since allow.everyone.if.no.acl.found would open it.
func (r Rename) Inherited() []backupfile.ACL {
	ofCopy := slices.Concat(r.narrow(r.Saved, r.From), r.narrow(r.Present, r.To))
	missing := MissingACLs(r.narrow(r.Present, r.From), ofCopy)
	if len(ofCopy) == 0 && r.BesideOriginal {
		return missing
	}
	return slices.DeleteFunc(missing, allows)
}

// Widening returns an ACL of the new name that lets somebody read or write the copy, but not the original.
// It passes over those with ClusterAction, such as the restore's own user, who can read any topic as a
// replica.
func (r Rename) Widening() (_ backupfile.ACL, found bool) {
	ofNewName, saved := r.narrow(r.Present, r.To), r.narrow(r.Saved, r.From)
	ofOriginal := r.narrow(r.Present, r.From)
	denials := slices.DeleteFunc(slices.Concat(ofNewName, saved, ofOriginal), allows)
	if !r.BesideOriginal {
		ofOriginal = append(ofOriginal, saved...)
	}
	ofCluster := slices.DeleteFunc(slices.Clone(r.Present), func(a backupfile.ACL) bool {
		return a.ResourceType != int8(acl.Cluster)
	})
	for _, grant := range ofNewName {
		onCluster := covering(ofCluster, grant, acl.ClusterAction)
		actsAsBroker := len(onCluster) > 0 && !slices.ContainsFunc(onCluster, denies)
		for _, op := range []acl.Operation{acl.Read, acl.Write} {
			opensCopy := allows(grant) && hasOperation(grant, op) && len(covering(denials, grant, op)) == 0
			if opensCopy && !actsAsBroker && len(covering(ofOriginal, grant, op)) == 0 {
				return grant, true
			}
		}
	}
	return backupfile.ACL{}, false
}

// covering returns the ACLs that decide an operation for everybody whom a grant names.
func covering(acls []backupfile.ACL, grant backupfile.ACL, op acl.Operation) (found []backupfile.ACL) {
	for _, a := range acls {
		coversPrincipal := a.Principal == grant.Principal || a.Principal == "User:*"
		coversHost := a.Host == grant.Host || a.Host == "*"
		if coversPrincipal && coversHost && hasOperation(a, op) {
			found = append(found, a)
		}
	}
	return found
}

func allows(a backupfile.ACL) bool { return a.Permission == int8(acl.Allow) }

func denies(a backupfile.ACL) bool { return !allows(a) }

func hasOperation(a backupfile.ACL, op acl.Operation) bool {
	return a.Operation == int8(op) || a.Operation == int8(acl.All)
}
