package recipes

import (
	"bytes"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// Curator's consumers know nothing of claims: they take the first znode that is named qn-N. So Take renames
// such an item to item-N for as long as it is claimed. The number keeps its place in the queue. If the claim
// ends with its session, the item keeps the new name, and only Take delivers it again.

// hideFromCurator renames an offered item that was read at the given version. It leaves the item as it is if
// the client cannot make an exact copy. It returns zk.ErrNoNode if Curator has taken the item, and also after
// a lost reply. Discarding the claim then undoes the rename.
func (i *Item) hideFromCurator(ctx context.Context, claim *ticket, version int32) error {
	dir, name := path.Split(i.path)
	number, isOffered := strings.CutPrefix(name, offerPrefix)
	if !isOffered || len(i.Data) > maxDataBytes {
		return nil
	}
	s := claim.session
	offered := zkclient.Node{Path: i.path, Data: bytes.Clone(i.Data)}
	err := s.do(ctx, func() (err error) {
		offered.ACL, _, err = s.acl(offered.Path)
		return err
	})
	if err != nil || slices.ContainsFunc(offered.ACL, isMasked) {
		return err
	}
	hidden := offered
	hidden.Path = dir + itemPrefix + number

	// Both renames need the claim, so neither can affect the item's next consumer.
	isClaimed := zkclient.CheckOp(claim.path, AnyVersion)
	hide := zkclient.MultiOp(isClaimed, zkclient.DeleteOp(offered.Path, version), zkclient.CreateOp(hidden))
	show := zkclient.MultiOp(isClaimed, zkclient.DeleteOp(hidden.Path, 0), zkclient.CreateOp(offered))
	claim.undo.Store(&show)
	_, err = s.request(ctx, hide)
	if err == nil {
		i.path = hidden.Path
		return nil
	}
	isOverQuota := zkclient.CodeOf(err) == jute.QuotaExceeded
	if isOverQuota || isAny(err, zk.ErrNoAuth, zk.ErrInvalidACL, zk.ErrNodeExists) {
		claim.undo.Store(nil)
		return nil
	}
	return err
}

// isMasked reports whether the server has left out a password's hash, as it does unless the client has the
// right to change the ACL.
func isMasked(entry jute.ACL) bool {
	return entry.ID.Scheme == "digest" && strings.HasSuffix(entry.ID.ID, ":x")
}
