package config

import (
	"fmt"
	"slices"
)

// The special values of retention and of the copy lag.
const (
	unlimited            = -1
	sameAsTotalRetention = -2 // of local.retention.*
	sameAsLocalRetention = -1 // of remote.copy.lag.*
)

// TopicTiering holds a topic's settings for tiered storage, with their special values resolved. A limit of -1
// means no limit.
type TopicTiering struct {
	// Enabled is set if the topic has remote segments or may get them. TopicConfig's retention then bounds both
	// tiers together.
	Enabled bool
	// Unavailable is set along with Enabled on a broker without tiered storage, which must not serve the topic.
	Unavailable     bool
	CopyDisabled    bool
	DeleteOnDisable bool

	LocalRetentionMs, LocalRetentionBytes int64
	CopyLagMs, CopyLagBytes               int64
}

// localRetention resolves local.retention.ms or .bytes.
func (v *resourceValues) localRetention(unit string) int64 {
	if local := v.int64("local.retention." + unit); local != sameAsTotalRetention {
		return local
	}
	return v.int64("retention." + unit)
}

func (v *resourceValues) copyLag(unit string) int64 {
	if lag := v.int64("remote.copy.lag." + unit); lag != sameAsLocalRetention {
		return lag
	}
	return v.localRetention(unit)
}

func (v *resourceValues) tiering() TopicTiering {
	t := TopicTiering{Enabled: v.bool(keyRemoteStorage)}
	if !v.server.HasTieredStorage() {
		t.Unavailable = t.Enabled
		return t
	}
	if value, set := v.overrides[keyRemoteStorage]; set && TopicKey(keyRemoteStorage).Check(value) != nil {
		t.Enabled = true // Treating the invalid value as false would delete the remote segments.
	}
	t.CopyDisabled, t.DeleteOnDisable = v.bool("remote.log.copy.disable"), v.bool("remote.log.delete.on.disable")
	t.LocalRetentionMs, t.LocalRetentionBytes = v.localRetention("ms"), v.localRetention("bytes")
	t.CopyLagMs, t.CopyLagBytes = v.copyLag("ms"), v.copyLag("bytes")
	return t
}

// validateTiered applies Apache's rules for a tiered topic.
func validateTiered(v *resourceValues) *Refusal {
	if slices.Contains(v.list("cleanup.policy"), "compact") {
		return &Refusal{invalidConfig, "Remote log storage is unsupported for the compacted topics"}
	}
	for _, unit := range []string{"ms", "bytes"} {
		var problem string
		switch total, local := v.int64("retention."+unit), v.localRetention(unit); {
		case local != total && v.bool("remote.log.copy.disable"):
			problem = fmt.Sprintf(
				"local.retention.%s must equal retention.%[1]s while remote.log.copy.disable is true", unit)
		case total >= 0 && (local == unlimited || local > total):
			problem = fmt.Sprintf("local.retention.%s must not exceed retention.%[1]s, which is %d", unit, total)
		case local >= 0 && v.copyLag(unit) > local:
			problem = fmt.Sprintf("remote.copy.lag.%s must not exceed local.retention.%[1]s, which is %d", unit, local)
		default:
			continue
		}
		return &Refusal{invalidConfig, problem}
	}
	return nil
}
