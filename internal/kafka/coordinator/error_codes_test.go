package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestMembersOfAStalledShardGetCodesThatClientsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		stalledLog(t, g)
		join := &group.Join{
			Group: "new", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute, ProtocolType: "test",
			Protocols: []group.Protocol{{Name: "p"}}, RequireKnownMemberID: true,
		}
		first := ask[*group.Joined](t, g, 0, join)
		if first.Code != kerr.MemberIDRequired || first.Member == "" {
			t.Fatalf("first join: %+v", first)
		}
		join.Member = first.Member
		if got := ask[*group.Joined](t, g, 0, join); got.Code != kerr.NotCoordinator {
			t.Errorf("second join: %+v", got)
		}
		sync := &group.Sync{Group: "new", Member: first.Member, Generation: 1}
		if got := ask[*group.Synced](t, g, 0, sync); got.Code != kerr.RebalanceInProgress {
			t.Errorf("sync: %+v", got)
		}
	})
}

func TestRejectedRequestsGetCodesThatClientsRetry(t *testing.T) {
	synced := new(group.Sync).Reject(kerr.CoordinatorLoadInProgress).(*group.Synced)
	if synced.Code != kerr.RebalanceInProgress {
		t.Errorf("SyncGroup during a load: %v", synced.Code)
	}
	listed := new(txn.List).Reject(kerr.CoordinatorNotAvailable).(*txn.ListReply)
	if listed.Code != kerr.CoordinatorLoadInProgress {
		t.Errorf("ListTransactions with a full queue: %v", listed.Code)
	}
}

func TestOversizedShareStateGetsApachesCode(t *testing.T) {
	if got := new(share.Write).Reject(kerr.MessageTooLarge).Code; got != kerr.UnknownServerError {
		t.Error(got)
	}
}

func TestAReloadDoesNotShortenAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(t, Config{})
		log := stalledLog(t, g)
		reply := make(chan *group.Listed, 1)
		g.List(&group.List{}, func(out *group.Listed) { reply <- out })
		synctest.Wait()
		g.Lead(0, 1, log)
		if got := <-reply; got.Code != kerr.CoordinatorLoadInProgress {
			t.Errorf("List during a reload = %+v; want COORDINATOR_LOAD_IN_PROGRESS", got)
		}
	})
}
