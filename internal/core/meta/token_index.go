package meta

import (
	"crypto/sha256"

	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/record"
)

// TokenIndex finds delegation tokens by HMAC, and computes each token's HMAC only once. It is a cache: the
// image decides which tokens exist. It belongs to one secret and one goroutine. The zero value is empty.
type TokenIndex struct {
	ids     map[[sha256.Size]byte]string // The key is a digest, so that timing reveals nothing of an HMAC.
	indexed map[string]bool
}

func (x *TokenIndex) add(rules *TokenRules, id string) {
	if x.ids == nil {
		x.ids, x.indexed = map[[sha256.Size]byte]string{}, map[string]bool{}
	}
	if !x.indexed[id] {
		for _, mac := range rules.AcceptedHMACs(id) {
			x.ids[sha256.Sum256(mac)], x.indexed[id] = id, true
		}
	}
}

// find returns nil if no token has the HMAC.
func (x *TokenIndex) find(img *Image, rules *TokenRules, mac []byte) *record.DelegationToken {
	digest := sha256.Sum256(mac)
	if _, known := x.ids[digest]; !known { // The token may predate this controller's election.
		x.prune(img)
		for t := range img.Tokens() {
			x.add(rules, t.TokenID)
		}
	}
	if id, known := x.ids[digest]; known {
		return img.Token(id)
	}
	return nil
}

// prune forgets the removed tokens once they outnumber the others, which bounds the index.
func (x *TokenIndex) prune(img *Image) {
	if len(x.indexed) <= 2*sortedmap.Of(img.tokens).Len() {
		return
	}
	for digest, id := range x.ids {
		if img.Token(id) == nil {
			delete(x.ids, digest)
			delete(x.indexed, id)
		}
	}
}
