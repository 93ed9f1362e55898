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

// entry is a file or a directory of the tree. A directory's contents are computed when it is listed.
type entry struct {
	text string         // the contents of a file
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

// addFile adds a file to a subdirectory, which it creates if necessary.
func (e entries) addFile(dir, name string, value any) {
	if e[dir].list == nil {
		e[dir] = directory(entries{})
	}
	e[dir].list()[name] = file(value)
}

// directoryOf returns a directory with an entry for each item.
func directoryOf[T any](items iter.Seq[T], describe func(T) (string, entry)) entry {
	return entry{list: func() entries {
		contents := entries{}
		for item := range items {
			name, e := describe(item)
			contents[name] = e
		}
		return contents
	}}
}

// buildTree returns the root directory for an image, arranged as in Apache Kafka's shell.
func buildTree(image *meta.Image) entry {
	commit, _ := version.Build()
	nextProducerID := image.NextProducerID()
	if nextProducerID == 0 { // no block has been handed out
		nextProducerID = -1
	}
	return directory(entries{
		"local": directory(entries{"version": file(cli.KafkaVersion), "commitId": file(commit)}),
		"image": directory(entries{
			"acls":         directory(entries{"byId": directoryOf(image.ACLs(), describeACL)}),
			"clientQuotas": quotasDirectory(image),
			"cluster": directory(entries{
				"brokers":     directoryOf(image.Brokers(), describeBroker),
				"controllers": directoryOf(image.Controllers(), describeController),
			}),
			"configs":         configsDirectory(image),
			"delegationToken": directoryOf(image.Tokens(), describeToken),
			"features":        featuresDirectory(image),
			"producerIds":     directory(entries{"nextProducerId": file(nextProducerID)}),
			"provenance": file(fmt.Sprintf("offset %d, epoch %d, time %s[UTC]",
				image.Offset, image.Epoch, time.UnixMilli(image.Timestamp).UTC().Format(time.RFC3339Nano))),
			"scram": scramDirectory(image),
			"topics": directory(entries{
				"byId":   directoryOf(image.Topics(), topicByID),
				"byName": directoryOf(image.Topics(), topicByName),
			}),
		}),
	})
}

func topicByID(t *meta.Topic) (string, entry)   { return t.ID.String(), topicDirectory(t) }
func topicByName(t *meta.Topic) (string, entry) { return t.Name, topicDirectory(t) }

func topicDirectory(t *meta.Topic) entry {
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

func featuresDirectory(image *meta.Image) entry {
	contents := entries{"metadataVersion": file(formatOptional(""))}
	for name, level := range image.Features() {
		if name == "metadata.version" {
			contents["metadataVersion"] = file(formatOptional(meta.MetadataVersionName(level)))
		} else {
			contents["finalized_"+name] = file(level)
		}
	}
	return directory(contents)
}

func configsDirectory(image *meta.Image) entry {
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
			contents.addFile(dir, name, value)
		}
	}
	return directory(contents)
}

// quotasDirectory returns a directory for each entity, with a name such as clientId(app)_user(alice). A
// default entity has empty parentheses.
func quotasDirectory(image *meta.Image) entry {
	contents, escaper := entries{}, strings.NewReplacer(`\`, `\\`, "(", `\(`, ")", `\)`)
	for q := range image.Quotas() {
		var parts []string
		for _, e := range q.Entity {
			name := escaper.Replace(*cmp.Or(e.Name, new("")))
			parts = append(parts, strings.Replace(e.Type, "client-id", "clientId", 1)+"("+name+")")
		}
		slices.Sort(parts)
		contents.addFile(strings.Join(parts, "_"), q.Name, java.FormatDouble(q.Value, 64))
	}
	return directory(contents)
}

func scramDirectory(image *meta.Image) entry {
	contents := entries{"SCRAM-SHA-256": directory(entries{}), "SCRAM-SHA-512": directory(entries{})}
	for c := range image.ScramCredentials() {
		contents.addFile(enumName(c.Mechanism, "UNKNOWN SCRAM-SHA-256 SCRAM-SHA-512"), c.Name,
			fmt.Sprintf("ScramCredentialData(salt=%x, storedKey=%x, serverKey=%x, iterations=%d)",
				c.Salt, c.StoredKey, c.ServerKey, c.Iterations))
	}
	return directory(contents)
}
