package destination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/peer/request"
)

const keyMinISR = "min.insync.replicas"

var (
	// deletionKeys decide which records a topic keeps, so a default must not take the place of their values.
	deletionKeys = []string{
		"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
	}
	// durabilityKeys keep the value that an operator gave them on the destination, unless the source has one.
	durabilityKeys = []string{keyMinISR, "flush.messages", "flush.ms", "unclean.leader.election.enable"}
)

// isCopied reports whether Kalda knows a key, and its value means the same in another cluster.
func isCopied(name string) bool {
	key := config.TopicKey(name)
	isTiering := strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.")
	return key != nil && !key.Internal && !isTiering && !strings.HasSuffix(name, ".throttled.replicas")
}

func accepts(name, value string) bool {
	return isCopied(name) && config.TopicKey(name).Check(value) == nil
}

// Translate returns a source's settings as Ensure takes them. See mirror.Translate.
func Translate(source mirror.Settings) (s mirror.Settings, guesses []string) {
	return mirror.Translate(source, accepts)
}

// Warnings say where a copy keeps more on its disks than its source, whose untranslated settings are given.
func (r TopicResult) Warnings(source mirror.Settings) []string {
	_, warnings := Translate(source)
	if r.Untiered != nil {
		warnings = append(warnings, strings.TrimSuffix(r.Untiered.Error(), "."))
	}
	return warnings
}

// LeftOut returns the keys of a source's settings that no copy gets.
func LeftOut(source mirror.Settings) []string {
	s, _ := Translate(source)
	_, leftOut, _ := selectSettings(mirror.SettingsOfCopy("", s, false)) // It refuses no translated value.
	return leftOut
}

// selectSettings returns the source's settings that the copy gets, and the sorted keys of the others.
func selectSettings(source map[string]string) (copied map[string]string, leftOut []string, err error) {
	copied = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(source)) {
		switch value := source[name]; {
		case name == tags.MirrorKey: // The source is itself a mirror.
		case mirror.IsTieringKey(name): // See enableTiering.
		case value == "" && strings.HasSuffix(name, ".throttled.replicas"): // Earlier balancers left these.
		case accepts(name, value):
			copied[name] = value
		case slices.Contains(deletionKeys, name):
			return nil, nil, fmt.Errorf("%w the setting %s=%s, without which it could delete records", ErrRefused, name, value)
		default:
			leftOut = append(leftOut, name)
		}
	}
	return copied, leftOut, nil
}

// changes maps keys to their new values. nil deletes a key.
type changes map[string]*string

// planSettings returns the changes that give a topic with this many replicas the wanted settings.
func planSettings(current, wanted map[string]string, replicas int) changes {
	plan := changes{}
	for name, value := range wanted {
		value = config.TopicKey(name).Canonical(value)
		if n, err := strconv.Atoi(value); name == keyMinISR && err == nil {
			value = strconv.Itoa(min(n, replicas))
		}
		if old, set := current[name]; !set || old != value {
			plan[name] = &value
		}
	}
	for name := range current {
		if _, set := wanted[name]; !set && isCopied(name) && !slices.Contains(durabilityKeys, name) {
			plan[name] = nil
		}
	}
	return plan
}

// changeState returns the change that gives a copy of source a state.
func changeState(source tags.MirrorSource, state tags.MirrorState) changes {
	value := tags.MirrorSetting{State: state, Source: source}.String()
	return changes{tags.MirrorKey: nullable.NullIfEmpty(value)}
}

// alter changes the settings of topics, and returns the outcome for each.
func (w *Writer) alter(ctx context.Context, plans map[string]changes) map[string]error {
	errs := map[string]error{}
	records := func(topic string) int { return len(plans[topic]) }
	for _, run := range chunkBy(slices.Sorted(maps.Keys(plans)), maxRecords, records) {
		resp, err := call[*kmsg.IncrementalAlterConfigsResponse](ctx, w.client, alterRequest(run, plans))
		for _, topic := range run {
			errs[topic] = cmp.Or(err, errNoAnswer)
		}
		if err != nil {
			continue
		}
		for _, r := range resp.Resources {
			errs[r.ResourceName] = brokerError(r.ErrorCode, r.ErrorMessage)
		}
	}
	return errs
}

// breaksTopicRule tells a refusal by the destination's rules from one because a mirror's state has changed.
func breaksTopicRule(err error) bool {
	return errors.Is(err, kerr.PolicyViolation) && strings.Contains(err.Error(), "(kalda.topic.rules.")
}

// alterWithinRules is alterWithinRetention, but a copy keeps its min.insync.replicas if a rule forbids that
// of the source. Otherwise the refusal would also hold back the other settings, such as a longer retention.
func (w *Writer) alterWithinRules(
	ctx context.Context, jobs []*topicJob, plans map[string]changes,
) map[string]error {
	errs := w.alterWithinRetention(ctx, jobs, plans)
	rest := map[string]changes{}
	for topic, err := range errs {
		if breaksTopicRule(err) {
			rest[topic] = maps.Clone(plans[topic])
			delete(rest[topic], keyMinISR)
		}
	}
	maps.Copy(errs, w.alterWithinRetention(ctx, jobs, rest))
	return errs
}

func alterRequest(topics []string, plans map[string]changes) *kmsg.IncrementalAlterConfigsRequest {
	req := &kmsg.IncrementalAlterConfigsRequest{}
	for _, topic := range topics {
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
		for _, name := range slices.Sorted(maps.Keys(plans[topic])) {
			change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: plans[topic][name]}
			if change.Value == nil {
				change.Op = kmsg.IncrementalAlterConfigOpDelete
			}
			resource.Configs = append(resource.Configs, change)
		}
		req.Resources = append(req.Resources, resource)
	}
	return req
}

// overrides are the settings of a topic itself.
type overrides struct {
	err    error
	values map[string]string
}

func (o overrides) setting() tags.MirrorSetting { return tags.ParseMirror(o.values[tags.MirrorKey]) }

func (o overrides) isMissing() bool { return errors.Is(o.err, kerr.UnknownTopicOrPartition) }

// fetchOverrides reads the given keys of topics, or else all keys.
func fetchOverrides(
	ctx context.Context, from kmsg.Requestor, topics []string, keys ...string,
) (map[string]overrides, error) {
	found := map[string]overrides{}
	for run := range slices.Chunk(topics, maxEntries) {
		for _, topic := range run {
			found[topic] = overrides{err: errNoAnswer}
		}
		req := request.Configs(kmsg.ConfigResourceTypeTopic, run, keys...)
		resp, err := call[*kmsg.DescribeConfigsResponse](ctx, from, req)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			o := overrides{err: brokerError(r.ErrorCode, r.ErrorMessage), values: map[string]string{}}
			for _, c := range r.Configs {
				if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
					o.values[c.Name] = *c.Value
				}
			}
			found[r.ResourceName] = o
		}
	}
	return found, nil
}

// brokersShow fails unless each topic has one of the states on every running broker. A topic that does not
// exist has the state None. A broker that is down reads all metadata before it leads or coordinates again.
func (w *Writer) brokersShow(ctx context.Context, topics []string, states ...tags.MirrorState) error {
	if len(topics) == 0 {
		return nil
	}
	_, err := w.askEachBroker(ctx, func(broker kmsg.Requestor) error {
		found, err := fetchOverrides(ctx, broker, topics, tags.MirrorKey)
		if err != nil {
			return err
		}
		for _, topic := range topics {
			switch o := found[topic]; {
			case o.err != nil && !o.isMissing():
				return fmt.Errorf("topic %s: %w", topic, o.err)
			case !slices.Contains(states, o.setting().State):
				return fmt.Errorf("the mirror state of topic %s is still %q", topic, o.setting().State)
			}
		}
		return nil
	})
	return err
}

// awaitBrokers waits until brokersShow succeeds.
func (w *Writer) awaitBrokers(ctx context.Context, topics []string, states ...tags.MirrorState) error {
	return retry(ctx, func() error { return w.brokersShow(ctx, topics, states...) })
}
