package meta

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/record"
)

// ACLIndex returns the ACLs, indexed for authorization. It must not be changed.
func (i *Image) ACLIndex() *acl.Index { return i.aclIndex }

// Token returns a delegation token, or nil if there is none with that id. It must not be changed.
func (i *Image) Token(id string) *record.DelegationToken {
	t, _ := i.tokens.Get(id)
	return t
}

func (b *builder) addACL(r *record.AccessControlEntry) {
	b.removeACL(r.ID)
	own(b, &b.img.acls).Set(string(r.ID[:]), r)
	b.ownACLIndex().Add(r.ID, acl.FromRecord(r))
}

func (b *builder) removeACL(id UUID) {
	b.delta.ACLs = true
	if old, ok := own(b, &b.img.acls).Delete(string(id[:])); ok {
		b.ownACLIndex().Remove(id, acl.FromRecord(old))
	}
}

// ownACLIndex is own for the index.
func (b *builder) ownACLIndex() *acl.Index {
	if _, ok := b.owned[&b.img.aclIndex]; !ok {
		b.img.aclIndex = b.img.aclIndex.Clone()
		b.owned[&b.img.aclIndex] = struct{}{}
	}
	return b.img.aclIndex
}
