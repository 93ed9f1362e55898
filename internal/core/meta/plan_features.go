package meta

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// These are the upgrade types of UpdateFeatures. The values are those of the protocol.
const (
	UpgradeOnly     int8 = 1
	SafeDowngrade   int8 = 2
	UnsafeDowngrade int8 = 3
)

// FeatureUpdate requests a new level for a feature.
type FeatureUpdate struct {
	Name  string
	Level int16 // Level 0 disables the feature.
	Kind  int8  // UpgradeOnly, SafeDowngrade or UnsafeDowngrade
}

// recordChangingVersions are the levels of metadata.version that changed the content of records. A downgrade
// across one of them would lose metadata (KIP-778).
var recordChangingVersions = [...]int16{
	8, mvScram, mvTransactions, mvTokens, mvControllerRegistration, mvDirectories, mvELR, mvCordoned,
	32, // 4.4-IV1, CIDR blocks in ACLs
	mvUnregisterController,
}

// UpdateFeatures plans new feature levels, either all of them or none (KIP-584). On a failure it also returns
// the name of the feature that caused it.
func (p *Planner) UpdateFeatures(in []FeatureUpdate) (recs [][]byte, failed string, f Failure) {
	levels := map[string]int16{}
	maps.Copy(levels, p.Image.Features())
	for i := range in {
		levels[in[i].Name] = in[i].Level
	}
	o := p.newOutput()
	for i := range in {
		u := &in[i]
		reason := p.featureUpdateError(u, levels)
		if reason != "" {
			reason = fmt.Sprintf("Invalid update version %d for feature %s. %s", u.Level, u.Name, reason)
		} else if u.Name == FeatureMetadata {
			reason = metadataDowngradeError(p.Image.MetadataVersion(), u.Level, u.Kind)
		}
		if reason != "" {
			return nil, u.Name, Failure{kerr.InvalidUpdateVersion, reason}
		}
		if u.Name == FeatureELR && u.Level > 0 && !p.elrEnabled() {
			p.moveMinISRToClusterLevel(o)
			p.clearOutdatedELR(o)
		}
		if u.Name != FeatureKRaft { // The quorum records that one itself.
			o.add(&record.FeatureLevel{Name: u.Name, Level: u.Level})
		}
	}
	return o.recs, "", Failure{}
}

// featureUpdateError returns why an update is invalid, or "" if it is valid. levels holds the levels that all
// features would have after the request.
func (p *Planner) featureUpdateError(u *FeatureUpdate, levels map[string]int16) string {
	current := p.Image.Feature(u.Name)
	if u.Name == FeatureMetadata {
		current = p.Image.MetadataVersion()
	}
	switch {
	case u.Kind < UpgradeOnly || u.Kind > UnsafeDowngrade:
		return "The controller does not support the given upgrade type."
	case u.Level < 0:
		return "A feature version cannot be less than 0."
	}
	if reason := p.unsupportedByAnyNode(u.Name, u.Level); reason != "" {
		return reason
	}
	switch {
	case u.Level < current && u.Kind == UpgradeOnly:
		return "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
	case u.Level > current && u.Kind != UpgradeOnly:
		return "Can't downgrade to a newer version."
	}
	if needs := RequiredMetadataVersion(u.Name, u.Level); levels[FeatureMetadata] < needs {
		return fmt.Sprintf("%s could not be set to %d because it depends on %s level %d",
			u.Name, u.Level, FeatureMetadata, needs)
	}
	return ""
}

// metadataDowngradeError returns why a change of metadata.version would lose metadata, or "" if it would not.
func metadataDowngradeError(current, level int16, kind int8) string {
	for _, n := range recordChangingVersions {
		if level >= n || n > current {
			continue
		}
		why := "Refusing to perform the requested downgrade because it might delete metadata information."
		if kind == UnsafeDowngrade {
			why = "Unsafe metadata downgrade is not supported in this version."
		}
		return fmt.Sprintf("Unsupported metadata.version downgrade from %d to %d. %s", current, level, why)
	}
	return ""
}

// unsupportedByAnyNode returns a message that names a node which does not support a feature level, or "" if
// all nodes support it.
func (p *Planner) unsupportedByAnyNode(name string, level int16) string {
	if reason := unsupportedReason(SupportedFeatures(), name, level); reason != "" {
		return "Local controller " + strconv.Itoa(int(p.Rules.Self)) + " " + reason
	}
	for b := range p.Image.Brokers() {
		if reason := unsupportedReason(b.Features, name, level); reason != "" {
			return "Broker " + strconv.Itoa(int(b.ID)) + " " + reason
		}
	}
	for c := range p.Image.Controllers() {
		if reason := unsupportedReason(c.Features, name, level); reason != "" {
			return "Controller " + strconv.Itoa(int(c.ID)) + " " + reason
		}
	}
	return ""
}

// unsupportedReason returns the end of a sentence that says why the ranges exclude a level, or "" if they
// include it.
func unsupportedReason(known map[string]FeatureRange, name string, level int16) string {
	r, ok := known[name]
	switch {
	case !ok && level == 0, ok && level >= r.Min && level <= r.Max:
		return ""
	case !ok:
		return "does not support this feature."
	}
	return fmt.Sprintf("only supports versions %d-%d", r.Min, r.Max)
}

// moveMinISRToClusterLevel prepares for ELR, which needs one value of min.insync.replicas per topic
// (KIP-966). It sets a cluster default if there is none, and removes the values of individual brokers.
func (p *Planner) moveMinISRToClusterLevel(o *planOutput) {
	if p.Image.Config(ConfigBroker, "")[keyMinISR] == "" {
		o.add(configRecord(ConfigResource{ConfigBroker, ""}, keyMinISR, new(strconv.Itoa(max(p.Rules.MinISR, 1)))))
	}
	for res, values := range p.Image.Configs() {
		if _, ok := values[keyMinISR]; ok && res.Kind == ConfigBroker && res.Name != "" {
			o.add(configRecord(res, keyMinISR, nil))
		}
	}
}

// clearOutdatedELR drops the eligible and last known leaders that are left from an earlier time with the
// feature. Nothing has kept them current since, so they may lack committed records. A partition with an empty
// ISR has been offline all that time, and keeps its candidates.
//
// A partition that is offline when the feature is turned off loses its candidates, and waits for its last
// leader.
func (p *Planner) clearOutdatedELR(o *planOutput) {
	hasCandidates := func(part *Partition) bool { return len(part.ELR)+len(part.LastKnownELR) > 0 }
	for t := range p.Image.Topics() {
		if slices.ContainsFunc(t.Partitions, hasCandidates) {
			o.add(&record.ClearELR{TopicName: t.Name})
			keepOfflineCandidates(o, t)
		}
	}
}
