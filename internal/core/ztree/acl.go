package ztree

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/jute"
)

// openACLKey is the key of the ACL that grants every permission to everybody. That ACL is not stored in the
// table.
const openACLKey = -1

// aclEntry is an ACL that any number of znodes share. Only the tree's goroutine uses refs.
type aclEntry struct {
	key     int64
	list    []jute.ACL
	encoded string // The jute encoding of list, by which aclTable.byEncoding finds the entry.
	refs    int
}

// aclTable lets znodes with equal ACLs share one entry. Each entry has a numeric key, by which the znodes in
// a snapshot refer to it. Other servers may give the same ACL another key.
type aclTable struct {
	byEncoding map[string]*aclEntry
	nextKey    int64
	open       *aclEntry
}

func newACLTable() aclTable {
	open := jute.OpenACL()
	return aclTable{
		byEncoding: map[string]*aclEntry{}, nextKey: 1,
		open: &aclEntry{key: openACLKey, list: open, encoded: string(jute.AppendACLs(nil, open))},
	}
}

// acquireACL finds or creates the entry of an ACL, and adds a reference to it. As in Apache ZooKeeper, a null
// ACL is the open ACL.
func (t *Tree) acquireACL(list []jute.ACL) *aclEntry {
	if list == nil {
		return t.acls.open
	}
	t.scratch = jute.AppendACLs(t.scratch[:0], list)
	if string(t.scratch) == t.acls.open.encoded {
		return t.acls.open
	}
	e := t.acls.byEncoding[string(t.scratch)]
	if e == nil {
		e = &aclEntry{key: t.acls.nextKey, list: cloneACL(list), encoded: string(t.scratch)}
		t.acls.nextKey++
		t.overhead += sizeOfACL(list)
		t.acls.byEncoding[e.encoded] = e
		t.aclsByKey.mutable().Set(e.key, e)
	}
	e.refs++
	return e
}

// releaseACL drops a reference to an entry, and removes the entry when no reference is left.
func (t *Tree) releaseACL(e *aclEntry) {
	if e == nil || e.key == openACLKey {
		return
	}
	e.refs--
	if e.refs == 0 {
		if t.acls.byEncoding[e.encoded] == e {
			delete(t.acls.byEncoding, e.encoded)
			t.overhead -= sizeOfACL(e.list)
		}
		t.aclsByKey.mutable().Delete(e.key)
	}
}

func cloneACL(list []jute.ACL) []jute.ACL {
	out := slices.Clone(list)
	for i := range out {
		out[i].ID.Scheme = strings.Clone(out[i].ID.Scheme)
		out[i].ID.ID = strings.Clone(out[i].ID.ID)
	}
	return out
}

// aclChecker validates ACLs and checks permissions against them.
type aclChecker struct {
	skipACL bool
	schemes Schemes
}

func newACLChecker(cfg *Config) aclChecker {
	checker := aclChecker{skipACL: cfg.SkipACL, schemes: cfg.Schemes}
	if checker.schemes == nil {
		checker.schemes = BuiltinSchemes{}
	}
	return checker
}

// permits reports whether acl gives any of perms to a connection with the identities ids.
func (g *aclChecker) permits(acl []jute.ACL, perms int32, ids []jute.ID) bool {
	if g.skipACL || len(acl) == 0 {
		return true
	}
	for i := range acl {
		if acl[i].Perms&perms != 0 && acl[i].ID.Scheme == "world" && acl[i].ID.ID == "anyone" {
			return true
		}
	}
	return g.permitsByIdentity(acl, perms, ids)
}

// permitsByIdentity reports whether one of ids is a super user, or is named by an entry with any of perms.
func (g *aclChecker) permitsByIdentity(acl []jute.ACL, perms int32, ids []jute.ID) bool {
	for _, identity := range ids {
		if identity.Scheme == "super" {
			return true
		}
		for i := range acl {
			e := &acl[i]
			if e.Perms&perms != 0 && e.ID.Scheme == identity.Scheme && g.schemes.Matches(identity, e.ID) {
				return true
			}
		}
	}
	return false
}

// fixup returns the ACL to store for the one that a client sent, or nil if that is invalid. It removes
// duplicates, and replaces each "auth" entry by the client's authenticated identities.
func (g *aclChecker) fixup(acl []jute.ACL, ids []jute.ID) []jute.ACL {
	var out []jute.ACL
	for _, e := range distinct(acl) {
		switch {
		case e.ID.Scheme == "world":
			if e.ID.ID != "anyone" {
				return nil
			}
			out = append(out, e)
		case e.ID.Scheme == "auth":
			n := len(out)
			for _, id := range ids {
				if g.schemes.ExpandsAuth(id.Scheme) {
					out = append(out, jute.ACL{Perms: e.Perms, ID: id})
				}
			}
			if len(out) == n {
				return nil
			}
		case !g.schemes.Valid(e.ID):
			return nil
		default:
			out = append(out, e)
		}
	}
	return out
}

// distinct returns the entries without repetitions. It must take linear time, because the ACL of one request
// can have 50,000 entries.
func distinct(acl []jute.ACL) []jute.ACL {
	if len(acl) < 2 {
		return acl
	}
	seen := map[jute.ACL]bool{}
	return slices.DeleteFunc(slices.Clone(acl), func(e jute.ACL) bool {
		repeated := seen[e]
		seen[e] = true
		return repeated
	})
}

// expansionSize returns an upper bound for the number of bytes that fixup puts in place of the "auth"
// entries.
func (g *aclChecker) expansionSize(acl []jute.ACL, ids []jute.ID) (size int) {
	const overhead = 12 // the permissions and two lengths
	for _, e := range acl {
		if e.ID.Scheme != "auth" {
			continue
		}
		for _, id := range ids {
			if g.schemes.ExpandsAuth(id.Scheme) {
				size += overhead + len(id.Scheme) + len(id.ID)
			}
		}
	}
	return size
}

// maskDigests returns a copy of acl in which the password hashes of digest entries are hidden.
func maskDigests(acl []jute.ACL) []jute.ACL {
	out := slices.Clone(acl)
	for i := range out {
		if id := &out[i].ID; id.Scheme == "digest" {
			user, _, _ := strings.Cut(id.ID, ":")
			id.ID = user + ":x"
		}
	}
	return out
}

// BuiltinSchemes implements Apache ZooKeeper's own ACL schemes. The zero value supports digest and ip.
type BuiltinSchemes struct {
	NoDigest, X509, SASL bool
	AnySASLUser          string // letAnySaslUserDoX: an entry with this name matches every SASL user
}

// Valid implements Schemes.
func (b BuiltinSchemes) Valid(id jute.ID) bool {
	switch id.Scheme {
	case "digest":
		user, hash, ok := strings.Cut(id.ID, ":")
		return !b.NoDigest && ok && user != "" && hash != "" && !strings.Contains(hash, ":")
	case "ip":
		_, _, ok := parseIPPrefix(id.ID)
		return ok
	case "x509":
		return b.X509 && strings.Index(id.ID, "=") > 0
	case "sasl":
		return b.SASL && id.ID != "" && strings.Count(id.ID, "@") <= 1
	}
	return false
}

// Matches implements Schemes.
func (b BuiltinSchemes) Matches(identity, entry jute.ID) bool {
	switch identity.Scheme {
	case "ip":
		return matchIPPrefix(identity.ID, entry.ID)
	case "digest":
		return !b.NoDigest && identity.ID == entry.ID
	case "x509":
		return b.X509 && identity.ID == entry.ID
	case "sasl":
		// As in Apache ZooKeeper, the SASL user "super" matches every sasl entry.
		anyUser := b.AnySASLUser != "" && entry.ID == b.AnySASLUser
		return b.SASL && (identity.ID == entry.ID || identity.ID == "super" || anyUser)
	}
	return false
}

// ExpandsAuth implements Schemes.
func (b BuiltinSchemes) ExpandsAuth(scheme string) bool {
	switch scheme {
	case "digest":
		return !b.NoDigest
	case "x509":
		return b.X509
	case "sasl":
		return b.SASL
	}
	return false
}

// PermitsByIdentity is like Permits, but ignores the rules that admit every client: world:anyone, an empty
// ACL and skipACL.
func (v *View) PermitsByIdentity(acl []jute.ACL, perms int32, ids []jute.ID) bool {
	return v.aclChecker.permitsByIdentity(acl, perms, ids)
}
