package audit

import (
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// isRoutine reports whether a request is the ordinary work of an application or a broker. The protocol does
// not mark an operator's use of these four APIs, so this goes by what admin clients send.
func isRoutine(r *wire.Request, req kmsg.Request) bool {
	switch q := req.(type) {
	case *kmsg.OffsetCommitRequest:
		isMember := q.Generation >= 0
		if isMember || !slices.ContainsFunc(q.Topics, isNotMirrored) {
			return true
		}
		return commitsOf(r.Conn).repeat(q.Group, r.Received) && !mentionsAdmin(r.ClientID)
	case *kmsg.LeaveGroupRequest:
		return !slices.ContainsFunc(q.Members, isRemoval)
	case *kmsg.InitProducerIDRequest:
		return q.TransactionalID == nil || !mentionsAdmin(r.ClientID)
	case *kmsg.WriteTxnMarkersRequest:
		return strings.HasPrefix(r.ClientID, "broker-")
	}
	return false
}

func mentionsAdmin(text string) bool { return strings.Contains(strings.ToLower(text), "admin") }

func isNotMirrored(t kmsg.OffsetCommitRequestTopic) bool {
	return t.UnknownTags.Len() == 0 || tags.GetExpectedMirror(new(t.UnknownTags)).State == tags.NoMirror
}

// isRemoval reports whether somebody else makes a member leave. A member knows its own id.
func isRemoval(m kmsg.LeaveGroupRequestMember) bool {
	return m.MemberID == "" || mentionsAdmin(nullable.ValueOr(m.Reason, ""))
}

const (
	commitPause     = time.Minute
	maxRecentGroups = 64 // The commits of further groups on one connection are all logged.
)

// recentCommits has when a connection last committed for a group without being a member, by the hash of the
// group's id. A reset looks exactly like the commit of a consumer that assigns its own partitions, but the
// consumer keeps committing. So the first commit is logged, and each one after a commitPause.
//
// It needs no lock, because a connection serves its next request only after the reply to a commit.
type recentCommits map[uint64]time.Time

var groupSeed = maphash.MakeSeed()

func commitsOf(c *wire.Conn) recentCommits {
	if c.AuditorState == nil {
		c.AuditorState = recentCommits{}
	}
	return c.AuditorState.(recentCommits)
}

// repeat extends a group's series of commits, and reports whether there is one.
func (c recentCommits) repeat(group string, now time.Time) bool {
	key := maphash.String(groupSeed, group)
	if last, known := c[key]; !known || now.Sub(last) >= commitPause {
		delete(c, key)
		return false
	}
	c[key] = now
	return true
}

// note begins a series, unless the commit has failed: the retry of a reset must be logged too.
func (c recentCommits) note(group string, now time.Time, resp *kmsg.OffsetCommitResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return
			}
		}
	}
	if len(c) < maxRecentGroups {
		c[maphash.String(groupSeed, group)] = now
	}
}
