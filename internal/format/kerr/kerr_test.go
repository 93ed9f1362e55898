package kerr

import (
	"cmp"
	"testing"

	franz "github.com/twmb/franz-go/pkg/kerr"
)

func TestNames(t *testing.T) {
	for c, want := range map[Code]string{
		-1: "UNKNOWN_SERVER_ERROR", 0: "NONE", 3: "UNKNOWN_TOPIC_OR_PARTITION", 35: "UNSUPPORTED_VERSION",
		103: "INCONSISTENT_TOPIC_ID", 136: "CONTROLLER_ID_NOT_REGISTERED", 137: "UNKNOWN_SERVER_ERROR", -2: "UNKNOWN_SERVER_ERROR",
	} {
		if got := c.String(); got != want {
			t.Errorf("%d is %s, want %s", int16(c), got, want)
		}
	}
	for c := first; c <= last; c++ {
		if c.String() == "" {
			t.Errorf("code %d has no name", int16(c))
		}
	}
	if !NotLeaderOrFollower.Retriable() || InvalidRecord.Retriable() {
		t.Error("NOT_LEADER_OR_FOLLOWER must be retriable, and INVALID_RECORD must not")
	}
}

// The tools get their errors from franz-go's client, so its table must agree with this one. The exceptions are
// listed, and the test also fails when one of them disappears.
func TestCodesAgreeWithFranzGo(t *testing.T) {
	formerNames := map[Code]string{NotLeaderOrFollower: "NOT_LEADER_FOR_PARTITION"}
	oppositeRetriability := map[Code]bool{
		BrokerNotAvailable: true, ConcurrentTransactions: true, ShareSessionNotFound: true, InvalidShareSessionEpoch: true,
	}
	for c := first; c <= last+100; c++ {
		if c == None {
			continue
		}
		theirs := franz.TypedErrorForCode(int16(c))
		name, retriable := cmp.Or(formerNames[c], c.String()), c.Retriable() != oppositeRetriability[c]
		if known := theirs.Code == int16(c); known != (c <= last) {
			t.Errorf("code %d is in only one of the tables", int16(c))
		} else if theirs.Message != name || theirs.Retriable != retriable {
			t.Errorf("code %d: franz-go has %s, retriable %t; want %s, retriable %t",
				int16(c), theirs.Message, theirs.Retriable, name, retriable)
		}
	}
}
