package ensemble

import (
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

// Java's String.getBytes gives Latin-1 on some platforms. Every server must store the same ACL for that user.
func TestDigestUserThatIsNotUTF8_OwnsItsZnodeOnEveryServer(t *testing.T) {
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		login := func(m *member, secret string) *client {
			s := m.session()
			s.must(jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte(secret)}, nil)
			return s
		}
		const owner, other = "ren\xe9:secret", "ren\xe8:secret"
		creator := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
		login(leader, owner).must(jute.OpCreate, &jute.CreateRequest{Path: "/own", ACL: creator}, nil)
		for _, m := range append(followers, leader) {
			for secret, want := range map[string]jute.Code{owner: jute.OK, other: jute.NoAuth} {
				if _, _, code := login(m, secret).get("/own", false); code != want {
					t.Errorf("%q on %s: %v, want %v", secret, m.name, code, want)
				}
			}
		}
	})
}
