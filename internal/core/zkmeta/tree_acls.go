package zkmeta

import (
	"crypto/sha256"
	"fmt"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

// ACLRecords returns the records that make the image agree with a resource's ACL znode.
func ACLRecords(img *meta.Image, r znode.Resource, acls znode.ACLs) []record.Metadata {
	missing := make(map[znode.ACL]bool, len(acls))
	for _, acl := range acls {
		missing[acl] = true
	}
	var recs []record.Metadata
	for entry := range img.ACLs() {
		if resource, acl := SplitACL(entry); resource == r {
			if !missing[acl] {
				recs = append(recs, &record.RemoveAccessControlEntry{ID: entry.ID})
			}
			delete(missing, acl)
		}
	}
	for _, acl := range acls {
		if missing[acl] {
			recs = append(recs, aclRecord(r, acl))
			delete(missing, acl)
		}
	}
	return recs
}

// aclRecord derives the id from the content. ZooKeeper stores no ids, and every reader of a tree must arrive
// at the same records.
func aclRecord(r znode.Resource, acl znode.ACL) *record.AccessControlEntry {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %q %q %q %d %d",
		r.Type, r.Pattern, r.Name, acl.Principal, acl.Host, acl.Operation, acl.Permission))
	return &record.AccessControlEntry{
		ID: meta.UUID(sum[:]), ResourceType: r.Type, PatternType: r.Pattern, ResourceName: r.Name,
		Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation, PermissionType: acl.Permission,
	}
}

// SplitACL returns the znode in which an entry belongs, and its form there.
func SplitACL(e *record.AccessControlEntry) (znode.Resource, znode.ACL) {
	return znode.Resource{Type: e.ResourceType, Pattern: e.PatternType, Name: e.ResourceName},
		znode.ACL{Principal: e.Principal, Host: e.Host, Operation: e.Operation, Permission: e.PermissionType}
}

// ResourceACLs returns the body of a resource's ACL znode according to the image.
func ResourceACLs(img *meta.Image, r znode.Resource) znode.ACLs {
	var acls znode.ACLs
	for entry := range img.ACLs() {
		if resource, acl := SplitACL(entry); resource == r {
			acls = append(acls, acl)
		}
	}
	return acls
}
