package metashell

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/version"
)

// entry is a file or a directory of the tree. A directory's contents are made when it is read.
type entry struct {
	text string
	list func() entries // nil for a file
}

type entries map[string]entry

func file(value any) entry { return entry{text: fmt.Sprint(value)} }

func directory(contents entries) entry { return entry{list: func() entries { return contents }} }

// children yields a directory's contents in the order of their names.
func (e entry) children(yield func(string, entry) bool) {
	if e.list == nil {
		return
	}
	contents := e.list()
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		if !yield(name, contents[name]) {
			return
		}
	}
}

// put adds a file to a subdirectory, which it creates if necessary.
func (e entries) put(dir, name string, value any) {
	if e[dir].list == nil {
		e[dir] = directory(entries{})
	}
	e[dir].list()[name] = file(value)
}

// index is a directory with an entry for each item.
func index[T any](items iter.Seq[T], describe func(T) (string, entry)) entry {
	return entry{list: func() entries {
		contents := entries{}
		for item := range items {
			name, e := describe(item)
			contents[name] = e
		}
		return contents
	}}
}

// rootOf lays an image out as Apache Kafka's shell does.
func rootOf(image *meta.Image) entry {
	commit, _ := version.Build()
	nextProducerID := image.NextProducerID()
	if nextProducerID == 0 { // no block has been handed out
		nextProducerID = -1
	}
	return directory(entries{
		"local": directory(entries{"version": file(cli.KafkaVersion), "commitId": file(commit)}),
		"image": directory(entries{
			"acls":         directory(entries{"byId": index(image.ACLs(), describeACL)}),
			"clientQuotas": quotas(image),
			"cluster": directory(entries{
				"brokers":     index(image.Brokers(), describeBroker),
				"controllers": index(image.Controllers(), describeController),
			}),
			"configs":         configs(image),
			"delegationToken": index(image.Tokens(), describeToken),
			"features":        features(image),
			"producerIds":     directory(entries{"nextProducerId": file(nextProducerID)}),
			"provenance": file(fmt.Sprintf("offset %d, epoch %d, time %s[UTC]",
				image.Offset, image.Epoch, time.UnixMilli(image.Timestamp).UTC().Format(time.RFC3339Nano))),
			"scram": scram(image),
			"topics": directory(entries{
				"byId":   index(image.Topics(), func(t *meta.Topic) (string, entry) { return t.ID.String(), topic(t) }),
				"byName": index(image.Topics(), func(t *meta.Topic) (string, entry) { return t.Name, topic(t) }),
			}),
		}),
	})
}

func topic(t *meta.Topic) entry {
	return entry{list: func() entries {
		contents := entries{"id": file(t.ID), "name": file(t.Name)}
		for i, p := range t.Partitions {
			if p != nil {
				contents[strconv.Itoa(i)] = describePartition(p)
			}
		}
		return contents
	}}
}

func features(image *meta.Image) entry {
	contents := entries{"metadataVersion": file(optional(""))}
	for name, level := range image.Features() {
		if name == "metadata.version" {
			contents["metadataVersion"] = file(optional(meta.MetadataVersionName(level)))
		} else {
			contents["finalized_"+name] = file(level)
		}
	}
	return directory(contents)
}

func configs(image *meta.Image) entry {
	kinds := map[meta.ConfigKind]string{
		meta.ConfigTopic: "TOPIC", meta.ConfigBroker: "BROKER", meta.ConfigGroup: "GROUP",
		meta.ConfigClientMetrics: "CLIENT_METRICS",
	}
	contents := entries{}
	for resource, values := range image.Configs() {
		dir := cmp.Or(kinds[resource.Kind], "UNKNOWN")
		if resource.Name != "" {
			dir += ":" + resource.Name
		}
		for name, value := range values {
			contents.put(dir, name, value)
		}
	}
	return directory(contents)
}

// quotas names an entity as in clientId(app)_user(alice). A default has empty parentheses.
func quotas(image *meta.Image) entry {
	contents, escaper := entries{}, strings.NewReplacer(`\`, `\\`, "(", `\(`, ")", `\)`)
	for q := range image.Quotas() {
		var parts []string
		for _, e := range q.Entity {
			name := escaper.Replace(*cmp.Or(e.Name, new("")))
			parts = append(parts, strings.Replace(e.Type, "client-id", "clientId", 1)+"("+name+")")
		}
		slices.Sort(parts)
		contents.put(strings.Join(parts, "_"), q.Name, java.FormatDouble(q.Value, 64))
	}
	return directory(contents)
}

func scram(image *meta.Image) entry {
	contents := entries{"SCRAM-SHA-256": directory(entries{}), "SCRAM-SHA-512": directory(entries{})}
	for c := range image.Scrams() {
		contents.put(nameOf(c.Mechanism, "UNKNOWN SCRAM-SHA-256 SCRAM-SHA-512"), c.Name,
			fmt.Sprintf("ScramCredentialData(salt=%x, storedKey=%x, serverKey=%x, iterations=%d)",
				c.Salt, c.StoredKey, c.ServerKey, c.Iterations))
	}
	return directory(contents)
}
