package znode

import "github.com/kalda/kalda/internal/format/jute"

// DefaultACL returns the ZooKeeper ACL of a new znode. With secure, which is zookeeper.set.acl, only the
// creator can change it, and others can read it unless it IsSensitive.
func DefaultACL(path string, secure bool) []jute.ACL {
	if !secure || Within(path, ConsumersPath) {
		return jute.OpenACL()
	}
	acl := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
	if !IsSensitive(path) {
		acl = append(acl, jute.ACL{Perms: jute.PermRead, ID: jute.OpenACL()[0].ID})
	}
	return acl
}
