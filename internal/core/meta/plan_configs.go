package meta

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/format/textfile"
)

// ConfigOp is an operation on one configuration key. The values are those of the protocol.
type ConfigOp int8

// The operations of IncrementalAlterConfigs.
const (
	OpSet ConfigOp = iota
	OpDelete
	OpAppend
	OpSubtract
)

// ConfigChange is one operation on one key.
type ConfigChange struct {
	Name  string
	Op    ConfigOp
	Value *string
}

// ResourceChange is a change of one resource's configuration. If Replace is set, the keys that Changes does
// not name are deleted, except for a topic's mirror setting.
type ResourceChange struct {
	Resource ConfigResource
	Changes  []ConfigChange
	Replace  bool
	// Direct is set if the client asked a controller, so that no broker has checked the values against its
	// disks.
	Direct bool
}

const (
	keyMinISR           = "min.insync.replicas"
	keyUnclean          = "unclean.leader.election.enable"
	keyCordoned         = "cordoned.log.dirs"
	keyDecommissioned   = "kalda.decommissioned"
	maxConfigValueBytes = 32767
)

// AlterConfigs plans changes of configurations. The results are in the order of the request, and each
// resource succeeds or fails independently.
func (p *Planner) AlterConfigs(in []ResourceChange) (recs [][]byte, results []Failure) {
	o := p.newOutput()
	count := map[ConfigResource]int{}
	for i := range in {
		count[in[i].Resource]++
	}
	var changedMinISR []ConfigResource
	for i := range in {
		if f := p.authorize(in[i].Resource.ACLResource()); !f.OK() {
			results = append(results, f)
			continue
		}
		if count[in[i].Resource] > 1 {
			results = append(results, failf(kerr.InvalidRequest, "Duplicate resource."))
			continue
		}
		n := len(o.recs)
		f, touched := p.alterConfig(o, &in[i])
		if !f.OK() {
			o.recs = o.recs[:n]
		} else if touched {
			changedMinISR = append(changedMinISR, in[i].Resource)
		}
		results = append(results, f)
	}
	p.clearELR(o, changedMinISR)
	return o.recs, results
}

// clearELR drops the eligible leaders that were chosen under another min.insync.replicas.
func (p *Planner) clearELR(o *planOutput, changed []ConfigResource) {
	if !p.elrEnabled() {
		return
	}
	for _, r := range changed {
		switch {
		case r.Kind == ConfigTopic:
			o.add(&record.ClearELR{TopicName: r.Name})
			keepOfflineCandidates(o, p.Image.Topic(r.Name))
		case r.Kind == ConfigBroker && r.Name == "":
			o.add(&record.ClearELR{})
			for t := range p.Image.Topics() {
				keepOfflineCandidates(o, t)
			}
		}
	}
}

// keepOfflineCandidates restores one eligible leader for each offline partition after a ClearELR record.
// Without it, lowering min.insync.replicas during an outage would leave only an unclean election. A single
// candidate is safe under any minimum, because the high watermark cannot move before it is elected.
func keepOfflineCandidates(o *planOutput, t *Topic) {
	for n, part := range t.Partitions {
		if len(part.ISR) > 0 || len(part.ELR)+len(part.LastKnownELR) == 0 {
			continue
		}
		r := record.NewPartitionChange()
		r.TopicID, r.PartitionID = t.ID, int32(n)
		r.ELR, r.LastKnownELR = part.ELR[max(len(part.ELR)-1, 0):], part.LastKnownELR
		o.add(r)
	}
}

func (p *Planner) alterConfig(o *planOutput, in *ResourceChange) (f Failure, touchedMinISR bool) {
	f = p.checkResource(in.Resource)
	if !f.OK() {
		return f, false
	}
	old := p.Image.Config(in.Resource.Kind, in.Resource.Name)
	values := maps.Clone(old)
	if values == nil {
		values = map[string]string{}
	}
	var names []string // The keys to write, in the order of the records.
	for _, c := range in.Changes {
		f = p.alterKey(in.Resource, c, values)
		if !f.OK() {
			return f, false
		}
		names = append(names, c.Name)
	}
	if in.Replace {
		for _, name := range sortedKeys(old) {
			kept := in.Resource.Kind == ConfigTopic && name == tags.MirrorKey
			if !kept && !slices.Contains(names, name) {
				delete(values, name)
				names = append(names, name)
			}
		}
	}
	if in.Direct && in.Resource.Kind == ConfigBroker && cordonsMore(old, values) {
		return failf(kerr.InvalidConfig, "When updating cordoned.log.dirs via controllers, the new value must be a subset of the current configuration value."), false
	}
	changesMirror := in.Resource.Kind == ConfigTopic && values[tags.MirrorKey] != old[tags.MirrorKey]
	if changesMirror && !p.mayChangeMirrors() {
		return mirrorStateDenial, false
	}
	f = p.validateConfig(in.Resource, values)
	if topic := in.Resource.Name; f.OK() && in.Resource.Kind == ConfigTopic {
		f = checkMirrorChange(topic, p.Image.Mirror(topic), tags.ParseMirror(values[tags.MirrorKey]))
	}
	if f.OK() {
		f = p.checkRulesForConfig(in.Resource, values)
	}
	if !f.OK() {
		return f, false
	}
	return p.addConfigRecords(o, in.Resource, names, values)
}

// cordonsMore reports whether a broker's new configuration cordons a directory that the old one does not.
func cordonsMore(old, values map[string]string) bool {
	before := textfile.SplitList(old[keyCordoned])
	return slices.ContainsFunc(textfile.SplitList(values[keyCordoned]), func(dir string) bool {
		return !slices.Contains(before, dir)
	})
}

// validateConfig checks in Apache's order: a topic's name, the values, and that the topic exists.
func (p *Planner) validateConfig(r ConfigResource, values map[string]string) Failure {
	if r.Kind == ConfigTopic {
		if r.Name == "" {
			return failf(kerr.InvalidRequest, "Default topic resources are not allowed.")
		}
		if why := TopicNameError(r.Name); why != "" {
			return failf(kerr.InvalidTopicException, "Topic name is invalid: %s", why)
		}
	}
	if p.Rules.Validate != nil {
		if err := p.Rules.Validate(r, values); err != nil {
			return validationFailure(err)
		}
	}
	if r.Kind == ConfigTopic && p.Image.Topic(r.Name) == nil {
		return failf(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", r.Name)
	}
	return Failure{}
}

// addConfigRecords adds a record for each of the named keys whose value differs from the image's.
func (p *Planner) addConfigRecords(
	o *planOutput, res ConfigResource, names []string, values map[string]string,
) (f Failure, touchedMinISR bool) {
	old := p.Image.Config(res.Kind, res.Name)
	for _, name := range names {
		was, had := old[name]
		is, has := values[name]
		// A broker's record is written even without a change: it makes the broker read its key stores again
		// (KAFKA-14136).
		if had == has && was == is && (res.Kind != ConfigBroker || !has) {
			continue
		}
		if f := p.checkKeyAllowed(res, name, has); !f.OK() {
			return f, false
		}
		r := configRecord(res, name, nil)
		if has {
			r.Value = &is
		}
		o.add(r)
		touchedMinISR = touchedMinISR || name == keyMinISR
	}
	return Failure{}, touchedMinISR
}

// checkKeyAllowed refuses the changes of cordoned.log.dirs and min.insync.replicas that the finalized
// features forbid. has is false if the key is being removed.
func (p *Planner) checkKeyAllowed(res ConfigResource, name string, has bool) Failure {
	if name == keyCordoned && !p.Image.SupportsCordonedDirs() {
		return failf(kerr.InvalidConfig, "The cordoned.log.dirs configuration value cannot be set because it requires metadata.version >= %d", mvCordoned)
	}
	if name != keyMinISR || res.Kind != ConfigBroker || !p.elrEnabled() {
		return Failure{}
	}
	if res.Name != "" {
		return failf(kerr.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	}
	if !has {
		return failf(kerr.InvalidConfig,
			"Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
	}
	return Failure{}
}

func (p *Planner) alterKey(res ConfigResource, c ConfigChange, values map[string]string) Failure {
	switch {
	case c.Op == OpDelete || c.Op == OpSet && c.Value == nil:
		delete(values, c.Name)
		return Failure{}
	case c.Op < OpSet || c.Op > OpSubtract:
		return failf(kerr.InvalidRequest, "Unknown alter config op code %d", c.Op)
	case c.Value != nil && len(*c.Value) > maxConfigValueBytes:
		return valueTooLong()
	case c.Op == OpSet:
		values[c.Name] = *c.Value
		return Failure{}
	}
	return p.alterList(res, c, values)
}

func valueTooLong() Failure {
	return failf(kerr.InvalidConfig,
		"The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.")
}

func (p *Planner) alterList(res ConfigResource, c ConfigChange, values map[string]string) Failure {
	var defaultValue string
	var isList bool
	if p.Rules.ListKeys != nil {
		defaultValue, isList = p.Rules.ListKeys(res.Kind, c.Name)
	}
	if !isList {
		op := "APPEND"
		if c.Op == OpSubtract {
			op = "SUBTRACT"
		}
		return failf(kerr.InvalidConfig, "Can't %s to key %s because its type is not LIST.", op, c.Name)
	}
	current, set := values[c.Name]
	if !set {
		current = defaultValue
	}
	items := textfile.SplitList(current)
	changed := textfile.SplitList(nullable.ValueOr(c.Value, ""))
	if len(changed) == 0 {
		changed = []string{""} // Rules.Validate refuses the empty item.
	}
	for _, v := range changed {
		i := slices.Index(items, v)
		switch {
		case c.Op == OpAppend && i < 0:
			items = append(items, v)
		case c.Op == OpSubtract && i >= 0:
			items = slices.Delete(items, i, i+1)
		}
	}
	joined := strings.Join(items, ",")
	if c.Op == OpAppend && len(joined) > maxConfigValueBytes {
		return valueTooLong()
	}
	values[c.Name] = joined
	return Failure{}
}

func (p *Planner) checkResource(r ConfigResource) Failure {
	switch r.Kind {
	case ConfigBroker:
		if r.Name == "" {
			return Failure{}
		}
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil {
			return failf(kerr.InvalidRequest, "Invalid broker name %s", r.Name)
		}
		if p.Image.Broker(NodeID(id)) == nil && p.Image.Controller(NodeID(id)) == nil {
			return failf(kerr.BrokerIDNotRegistered, "No broker with id %d found.", id)
		}
	case ConfigTopic, ConfigGroup, ConfigClientMetrics:
	case ConfigBrokerLogger:
		return failf(kerr.InvalidRequest, "Unexpected resource type BROKER_LOGGER.")
	default:
		return failf(kerr.InvalidRequest, "Unknown resource type %d", r.Kind)
	}
	return Failure{}
}
