package config

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// deletionKeys are the topic keys that decide which records retention and compaction remove.
var deletionKeys = []Key{
	{Name: "cleanup.policy"},
	{Name: "retention.ms"},
	{Name: "retention.bytes"},
	{Name: "delete.retention.ms"},
	{Name: "min.compaction.lag.ms"},
	{Name: "max.compaction.lag.ms"},
	{Name: "message.timestamp.type"},
	{Name: keyRemoteStorage},
}

const keyRemoteStorage = "remote.storage.enable"

// looksLikeRetentionKey reports whether an unknown topic key looks as if it was meant to keep records: a
// misspelling, a broker key, or a key of a later release. Other unknown keys must not turn retention off and
// so fill the disk. Clusters carry keys that Kafka 4 has dropped, such as message.format.version, and keys of
// other distributions.
func looksLikeRetentionKey(name string) bool {
	words := []string{"retention", "cleanup", "compact", "remote", "tier"}
	inName := func(word string) bool { return strings.Contains(strings.ToLower(name), word) }
	return slices.ContainsFunc(words, inName) || schema.Nearest(name, []*[]Key{&deletionKeys}) != ""
}

// checkDeletionSettings returns an error if a setting that decides what a topic deletes cannot be used.
// Falling back to the default could delete records that the setting was meant to keep.
func (s *Server) checkDeletionSettings(overrides map[string]string, dyn Dynamic) error {
	for name := range overrides {
		if schema.Find(s.topicTable(), name) == nil && looksLikeRetentionKey(name) {
			return fmt.Errorf("the topic config %s is unknown", name)
		}
	}
	for i := range deletionKeys {
		k := schema.Find(s.topicTable(), deletionKeys[i].Name)
		if value, ok := overrides[k.Name]; !ok {
			if err := s.checkDynamicDefault(k, dyn); err != nil {
				return err
			}
		} else if k.Check(value) != nil {
			return fmt.Errorf("%s=%s is not valid", k.Name, value)
		}
	}
	return nil
}

// checkDynamicDefault checks the broker settings, changed at run time, that give a topic key its value.
func (s *Server) checkDynamicDefault(k *Key, dyn Dynamic) error {
	for _, synonym := range k.Synonyms {
		value, ok := dyn.Broker[synonym.Name]
		if !ok {
			value, ok = dyn.Default[synonym.Name]
		}
		if b := s.unprefixedKey(synonym.Name); ok && b != nil && b.Check(value) != nil {
			return fmt.Errorf("the dynamic broker config %s=%s is not valid", b.Name, value)
		}
	}
	if k.Name == "retention.ms" { // Unlike a topic's own value, a broker's must not be 0.
		if name, value := s.inheritedValue(s.With(dyn), k); value == "0" {
			return fmt.Errorf("the dynamic broker config %s=0 is not valid", name)
		}
	}
	return nil
}

// keepAllRecords turns retention and compaction off. The policy stays, since it also decides which records
// and which DeleteRecords requests are accepted.
func (c *TopicConfig) keepAllRecords() {
	c.RetentionMs, c.RetentionBytes = unlimited, unlimited
	c.Tiering.LocalRetentionMs, c.Tiering.LocalRetentionBytes = unlimited, unlimited
	c.Tiering.CopyDisabled, c.Tiering.DeleteOnDisable = true, false
	c.MinCompactionLagMs, c.MaxCompactionLagMs = math.MaxInt64, math.MaxInt64
}

// IsTiered reports whether a topic with these overrides uses tiered storage (KIP-405).
func IsTiered(overrides map[string]string) bool { return isTrue(overrides[keyRemoteStorage]) }

// DeletesOnDisable reports whether these overrides allow a topic's tiering to end.
func DeletesOnDisable(overrides map[string]string) bool {
	return isTrue(overrides["remote.log.delete.on.disable"])
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// checkTieringDisabled follows KIP-950. Brokers delete a topic's remote segments when its tiering ends, so
// the request must confirm that with remote.log.delete.on.disable.
func checkTieringDisabled(before, after map[string]string) *Refusal {
	if IsTiered(before) && !IsTiered(after) && !DeletesOnDisable(after) {
		return &Refusal{invalidConfig, "Turning remote.storage.enable off deletes the topic's remote segments. To confirm that, also set remote.log.delete.on.disable=true."}
	}
	return nil
}
