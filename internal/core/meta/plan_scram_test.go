package meta_test

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

// The user, password, salt and iterations are those of RFC 7677's example.
func TestScram(t *testing.T) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, err := pbkdf2.Key(sha256.New, "pencil", salt, 4096, 32)
	if err != nil {
		t.Fatal(err)
	}
	img := meta.Empty()
	alter := func(set []meta.ScramUpsertion, remove []meta.ScramDeletion) string {
		t.Helper()
		p := &meta.Planner{Image: img, Rules: &meta.Rules{}}
		recs, results := p.AlterScram(set, remove)
		next, _, err := img.Apply(img.Offset+1, 1, 0, recs)
		if err != nil {
			t.Fatal(err)
		}
		img = next
		var all []string
		for _, r := range results {
			all = append(all, r.User+" "+r.Code.String())
		}
		return strings.Join(all, ", ")
	}
	set := func(user string, mechanism int8, iterations int32, salted []byte) meta.ScramUpsertion {
		return meta.ScramUpsertion{
			User: user, Mechanism: mechanism, Iterations: iterations, Salt: salt, SaltedPassword: salted,
		}
	}
	const mechSHA256, mechSHA512 = meta.ScramSHA256, meta.ScramSHA512
	got := alter([]meta.ScramUpsertion{
		set("user", mechSHA256, 4096, salted), set("", mechSHA256, 4096, salted), set("few", mechSHA256, 4095, salted),
		set("many", mechSHA512, 16385, salted), set("other", 3, 4096, salted), set("bare", mechSHA256, 4096, nil),
		set("two", mechSHA512, 16384, salted), set("two", mechSHA256, 4096, salted),
	}, []meta.ScramDeletion{{"gone", mechSHA256}})
	if want := "gone RESOURCE_NOT_FOUND, user NONE,  UNACCEPTABLE_CREDENTIAL, few UNACCEPTABLE_CREDENTIAL, " +
		"many UNACCEPTABLE_CREDENTIAL, other UNSUPPORTED_SASL_MECHANISM, bare UNACCEPTABLE_CREDENTIAL, " +
		"two DUPLICATE_RESOURCE"; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
	c, text := img.ScramCredential("user", mechSHA256), base64.StdEncoding.EncodeToString
	if c == nil || text(c.StoredKey) != "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=" ||
		text(c.ServerKey) != "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=" {
		t.Fatalf("ScramCredential() = %+v; want the stored key and the server key that this test names", c)
	}
	if got := alter([]meta.ScramUpsertion{set("user", mechSHA512, 4096, salted)}, nil); got != "user NONE" {
		t.Error(got)
	}
	if got := alter(nil, []meta.ScramDeletion{{"user", mechSHA256}}); got != "user NONE" {
		t.Error(got)
	}
	if img.ScramCredential("user", mechSHA256) != nil || len(img.ScramCredential("user", mechSHA512).StoredKey) != 64 {
		t.Error("the wrong one of two credentials was deleted")
	}
}
