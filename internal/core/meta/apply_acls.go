package meta

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/record"
)

// ACLIndex returns the ACLs, indexed for authorization. It must not be changed.
func (i *Image) ACLIndex() *acl.Index { return i.aclIndex }

// Token returns a delegation token, or nil if there is none with that id. It must not be changed.
func (i *Image) Token(id string) *record.DelegationToken {
	t, _ := sortedmap.Of(i.tokens).Get(id)
	return t
}

func (b *imageBuilder) addACL(r *record.AccessControlEntry) {
	b.removeACL(r.ID)
	writableMap(b, &b.img.acls).Set(string(r.ID[:]), r)
	b.writableACLIndex().Add(r.ID, acl.FromRecord(r))
}

func (b *imageBuilder) removeACL(id UUID) {
	b.delta.ACLs = true
	if old, ok := writableMap(b, &b.img.acls).Delete(string(id[:])); ok {
		b.writableACLIndex().Remove(id, acl.FromRecord(old))
	}
}

// writableACLIndex does for the ACL index what writableMap does for a map.
func (b *imageBuilder) writableACLIndex() *acl.Index {
	if _, ok := b.copied[&b.img.aclIndex]; !ok {
		b.img.aclIndex = b.img.aclIndex.Clone()
		b.copied[&b.img.aclIndex] = struct{}{}
	}
	return b.img.aclIndex
}
