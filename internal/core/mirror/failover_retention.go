package mirror

import (
	"strconv"
	"strings"
	"time"
)

// routineShare is the part of its retention that a copy may be behind without a change: a tenth.
const routineShare = 10

// RetentionAtFailover returns the settings that keep a failover from deleting a copy's records. A mirror
// applies no retention, so all that has become due would go at once, from what may be the only copy.
//
// A copy that has stopped, or whose records would all expire, keeps them until the operator decides. One
// that is merely behind gets that time added, so that its producers cannot fill the disks.
func RetentionAtFailover(s Settings, stopped bool, behind time.Duration) map[string]string {
	changes := map[string]string{}
	if !strings.Contains(s.Get("cleanup.policy"), "delete") {
		return changes
	}
	if stopped && s.Get("retention.bytes") != "-1" {
		changes["retention.bytes"] = "-1"
	}
	retentionMs, err := strconv.ParseInt(s.Get("retention.ms"), 10, 64)
	switch behindMs := behind.Milliseconds(); {
	case err != nil || retentionMs < 0:
	case stopped || behindMs >= retentionMs:
		changes["retention.ms"] = "-1"
	case behindMs > retentionMs/routineShare:
		changes["retention.ms"] = strconv.FormatInt(retentionMs+behindMs, 10)
	}
	return changes
}
