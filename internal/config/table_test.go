package config

import (
	"sort"
	"strings"
	"testing"
)

func allTables() map[string][]Key {
	m := map[string][]Key{"topic": topicKeys, "group": groupKeys, "client metrics": clientMetricsKeys}
	for _, s := range docSections {
		m[s.title] = *s.table
	}
	return m
}

// The tables are sorted and free of duplicates, and their defaults and synonyms are valid.
func TestKeyTablesAreConsistent(t *testing.T) {
	for title, table := range allTables() {
		if !sort.SliceIsSorted(table, func(i, j int) bool { return table[i].Name < table[j].Name }) {
			t.Errorf("%s: not sorted by name", title)
		}
		for i := range table {
			k := &table[i]
			if i > 0 && table[i-1].Name == k.Name {
				t.Errorf("%s is listed twice", k.Name)
			}
			if k.Doc == "" || !strings.HasSuffix(k.Doc, ".") {
				t.Errorf("%s: Doc does not end in a period", k.Name)
			}
			if k.Default != Null && k.Default != Required {
				if err := k.Check(k.Default); err != nil && !strings.Contains(err.Error(), "must not be empty") {
					t.Errorf("default: %v", err)
				}
				if c := k.Canonical(k.Default); c != k.Default {
					t.Errorf("%s: default %s is not canonical: %s", k.Name, k.Default, c)
				}
			}
			for _, s := range k.Synonyms {
				b := Scope{zooKeeper: true}.unprefixedKey(s.Name)
				if b == nil && s.Name != k.Name {
					t.Errorf("%s: no synonym %s", k.Name, s.Name)
				}
				if b != nil && (b.Status == Implemented) != (k.Status == Implemented) {
					t.Errorf("only one of %s and its synonym %s is implemented", k.Name, s.Name)
				}
			}
		}
	}
	seen := map[string]bool{}
	for _, table := range brokerTables {
		for i := range *table {
			if n := (*table)[i].Name; seen[n] {
				t.Errorf("%s is in two tables", n)
			} else {
				seen[n] = true
			}
		}
	}
}

func TestMarkdownIsFresh(t *testing.T) {
	compareFile(t, "../../docs/reference/configuration.md", Markdown())
}

func TestNearest(t *testing.T) {
	for name, want := range map[string]string{
		"log.retention.hour": "log.retention.hours", "advertised.listener": "advertised.listeners",
		"num.partition": "num.partitions", "message.max.byte": "message.max.bytes", "nothing.like.it.at.all": "",
	} {
		if got := nearestBrokerKey(name); got != want {
			t.Errorf("nearestBrokerKey(%q) = %q; want %q", name, got, want)
		}
	}
}

func TestHasNoDynamicEffect(t *testing.T) {
	for _, c := range []struct {
		r    Resource
		name string
		want bool
	}{
		{ResourceTopic, "retention.ms", false},
		{ResourceTopic, "remote.storage.enable", false},
		{ResourceBroker, "log.retention.ms", false},
		{ResourceBroker, "max.connections", false},
		{ResourceBroker, "listener.name.plaintext.max.connections", false},
		{ResourceBroker, "transaction.partition.verification.enable", false},
		{ResourceBroker, "cordoned.log.dirs", false},
		{ResourceBroker, "listeners", false},
		{ResourceBroker, "config.providers", true},
		{ResourceBroker, "num.io.threads", true},
		{ResourceBroker, "errors.deadletterqueue.topic.name.prefix", false},
		{ResourceBroker, "foo", false},
		{ResourceTopic, "foo", true},
		{ResourceGroup, "streams.num.warmup.replicas", true},
	} {
		if got := (Scope{}).HasNoDynamicEffect(c.r, c.name); got != c.want {
			t.Errorf("HasNoDynamicEffect(%v, %q) = %t; want %t", c.r, c.name, got, c.want)
		}
	}
}
