package config

import (
	"slices"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/format/printable"
)

// Entry is one effective value as DescribeConfigs shows it.
type Entry struct {
	Key      *Key    // Its Type is 0 if the key is unknown.
	Value    *string // nil if the value is null or sensitive
	Source   Source
	ReadOnly bool
	Synonyms []Origin // by precedence, so the first is in effect
}

// Origin is one of the places where a value is set.
type Origin struct {
	Name   string
	Value  *string
	Source Source
}

// displayValue returns a value as DescribeConfigs may show it, or nil if it is null or sensitive.
func displayValue(k *Key, value string) *string {
	if k.Sensitive() || value == Null || value == Required {
		return nil
	}
	value = k.HideSecret(printable.RedactURLs(k.Canonical(value)))
	return &value
}

// synonymFamilies lists the groups of broker keys that set the same thing. The first one that is set applies.
var synonymFamilies = [...][]string{
	{"log.roll.ms", "log.roll.hours"},
	{"log.roll.jitter.ms", "log.roll.jitter.hours"},
	{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"},
	{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
}

// brokerSynonyms returns the names that can give a broker key its value, by precedence.
func brokerSynonyms(name string) []string {
	if name != "log.flush.scheduler.interval.ms" { // This key is another's default, but has no synonyms itself.
		for _, f := range synonymFamilies {
			if slices.Contains(f, name) {
				return f
			}
		}
	}
	if _, rest := cutListener(name); rest != "" {
		return []string{name, rest}
	}
	return []string{name}
}

// origins lists the places where a broker key or one of its synonyms is set, by precedence. Like Apache
// Kafka, it starts at the first place that uses the key's own name, so a key does not list the synonyms that
// override it.
func (s *Server) origins(name string, dyn Dynamic) []Origin {
	var list []Origin
	for _, layer := range []struct {
		values map[string]string
		source Source
	}{
		{dyn.Broker, SourceDynamicBroker},
		{dyn.Default, SourceDynamicDefault},
		{s.values, SourceStatic},
		{nil, SourceDefault},
	} {
		for _, syn := range brokerSynonyms(name) {
			k := s.keyOrUnknown(syn)
			v, ok := layer.values[syn]
			if layer.source == SourceDefault {
				if p := s.unprefixedKey(syn); p != nil && p.Default != Null && p.Default != Required &&
					p.Mode != DynamicOnly {
					v, ok = p.Default, true
				}
			}
			if ok {
				list = append(list, Origin{syn, displayValue(k, v), layer.source})
			}
		}
	}
	for i := range list {
		if list[i].Name == name {
			return list[i:]
		}
	}
	return nil
}

func (s *Server) keyOrUnknown(name string) *Key {
	if k := s.Key(name); k != nil {
		return k
	}
	return &Key{Name: name}
}

// DescribeBroker returns this broker's effective values of all keys that are set or are not internal.
// If names are given, it leaves out the other keys.
func (s *Server) DescribeBroker(dyn Dynamic, names ...string) []Entry {
	s = s.ForTopics(dyn)
	scope := s.With(dyn)
	var list []Entry
	add := func(name string) {
		if len(names) == 0 || slices.Contains(names, name) {
			list = append(list, s.brokerEntry(scope, name, dyn))
		}
	}
	for _, t := range brokerTables {
		for i := range *t {
			k := &(*t)[i]
			hidden := k.Internal || k.Mode == DynamicOnly || t == &authorizerKeys
			if !hidden || scope.IsSet(setting.Key(k.Name)) {
				add(k.Name)
			}
		}
	}
	for i := range zooKeeperKeys {
		if name := zooKeeperKeys[i].Name; s.kafka3Key(name) != nil && unprefixedBrokerKey(name) == nil {
			add(name)
		}
	}
	extra := map[string]bool{}
	for _, layer := range []map[string]string{s.values, dyn.Default, dyn.Broker} {
		for name := range layer {
			if s.unprefixedKey(name) == nil && !extra[name] {
				extra[name] = true
				add(name)
			}
		}
	}
	return list
}

func (s *Server) brokerEntry(scope Scope, name string, dyn Dynamic) Entry {
	k := s.keyOrUnknown(name)
	plain := s.unprefixedKey(name)
	if k.Mode == Additive {
		dyn.Broker = nil
		if s.showsFilesRule(k, dyn.Default[name]) {
			dyn.Default = nil
		}
	}
	e := Entry{Key: k, Source: SourceDefault, Synonyms: s.origins(name, dyn)}
	if plain == nil && k.Type != 0 {
		renamed := *k // The name has a listener prefix.
		renamed.Name, renamed.Doc = name, ""
		e.Key = &renamed
	}
	e.ReadOnly = plain == nil || plain.Mode == ReadOnly || plain.Mode == Additive // for this one broker
	switch v, ok := scope.textOrDefault(k, name); {
	case plain == nil && len(e.Synonyms) > 0:
		e.Value = e.Synonyms[0].Value
	case ok:
		e.Value = displayValue(k, v)
	}
	if len(e.Synonyms) > 0 {
		e.Source = e.Synonyms[0].Source
	}
	// Apache Kafka 4 describes this key as read-only, and clients' tests expect that. Kalda accepts a change
	// nevertheless, and then describes it as writable, so that a tool that writes all settings back keeps it.
	if _, changed := dyn.Broker[name]; name == setting.AdvertisedListeners.Name() && s.ZooKeeper == nil {
		e.ReadOnly = !changed
	}
	return e
}

// DescribeDefaultBroker returns the cluster-wide dynamic values.
func (s *Server) DescribeDefaultBroker(dyn Dynamic) []Entry {
	s = s.ForTopics(dyn)
	list := make([]Entry, 0, len(dyn.Default))
	for name, v := range dyn.Default {
		k := s.keyOrUnknown(name)
		shown := displayValue(k, v)
		list = append(list, Entry{
			Key: k, Value: shown, Source: SourceDynamicDefault,
			ReadOnly: k.Type == 0 || k.Mode == ReadOnly,
			Synonyms: []Origin{{name, shown, SourceDynamicDefault}},
		})
	}
	return list
}

// DescribeTopic returns the effective values of a topic.
func (s *Server) DescribeTopic(overrides map[string]string, dyn Dynamic) []Entry {
	s = s.ForTopics(dyn)
	return s.describe(s.topicTable(), overrides, dyn, SourceTopic)
}

// DescribeGroup returns the effective values of a group.
func (s *Server) DescribeGroup(overrides map[string]string, dyn Dynamic) []Entry {
	return s.describe(groupKeys, overrides, dyn, SourceGroup)
}

// DescribeClientMetrics returns the effective values of a client metrics subscription.
func (s *Server) DescribeClientMetrics(overrides map[string]string) []Entry {
	return s.describe(clientMetricsKeys, overrides, Dynamic{}, SourceClientMetrics)
}

func (s *Server) describe(table []Key, overrides map[string]string, dyn Dynamic, source Source) []Entry {
	v := &resourceValues{table, overrides, s, s.With(dyn)}
	list := make([]Entry, 0, len(table))
	for i := range table {
		k := &table[i]
		own, set := overrides[k.Name]
		if k.Internal && !set {
			continue
		}
		e := Entry{Key: k, Value: displayValue(k, v.raw(k.Name)), Source: SourceDefault}
		if set {
			e.Synonyms = append(e.Synonyms, Origin{k.Name, displayValue(k, own), source})
		}
		if len(k.Synonyms) > 0 {
			first := k.Synonyms[0].Name
			if s.unprefixedKey(first) != nil {
				e.Synonyms = append(e.Synonyms, s.origins(first, dyn)...)
			} else if k.Default != Null {
				e.Synonyms = append(e.Synonyms, Origin{k.Name, displayValue(k, k.Default), SourceDefault})
			}
		}
		if len(e.Synonyms) > 0 {
			e.Source = e.Synonyms[0].Source
		}
		list = append(list, e)
	}
	return list
}
