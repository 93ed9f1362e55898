package admin

import (
	"cmp"
	"encoding/base64"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
)

// This file holds the objects that --json prints. Scripts rely on their fields, so add but never rename.

func topicNameJSON(name string) cli.Object {
	return cli.Object{"name": name, "internal": meta.IsInternalTopic(name)}
}

// json describes the topic with the partitions that the command line selects.
func (v *topicView) json(selected []partitionView, overrides cli.Object) cli.Object {
	var partitions []cli.Object
	for _, p := range selected {
		partitions = append(partitions, cli.Object{
			"partition": p.number, "leader": cli.NullIfNegative(p.leader), "replicas": p.replicas, "isr": p.isr,
			"adding": p.adding, "removing": p.removing, "elr": p.elr, "last_known_elr": p.lastKnownELR,
		})
	}
	factor := 0
	if len(v.partitions) > 0 {
		factor = len(v.partitions[0].replicas) - len(v.partitions[0].adding)
	}
	return cli.Object{
		"name": v.name, "id": cli.FormatUUID(v.id), "internal": meta.IsInternalTopic(v.name), "configs": overrides,
		"partition_count": len(v.partitions), "replication_factor": factor, "partitions": partitions,
	}
}

// addTopicJSON adds a topic, unless the filter options leave nothing of it.
func (t *topicsRun) addTopicJSON(v *topicView, overrides cli.Object, live map[int32]bool) {
	selected := slices.DeleteFunc(slices.Clone(v.partitions), func(p partitionView) bool {
		return t.filtersPartitions() && !t.matchesFilter(v, &p, live)
	})
	lacksOverrides := t.Has("topics-with-overrides") && len(overrides) == 0
	if len(selected) > 0 && !lacksOverrides {
		t.AddJSON(v.json(selected, overrides))
	}
}

func (v *topicView) overridesJSON() cli.Object {
	overrides := cli.Object{}
	for _, c := range v.configs {
		if c.Source != kmsg.ConfigSourceDefaultConfig && c.Value != nil {
			overrides[c.Name] = shownValue(c.Value)
		}
	}
	return overrides
}

// resourceConfigsJSON describes the entity's own settings, or all. The value of a secret is null.
func resourceConfigsJSON(
	e entity, configs []kmsg.DescribeConfigsResponseResourceConfig, all bool,
) cli.Object {
	values, sources := cli.Object{}, cli.Object{}
	for _, c := range configs {
		if !all && !isSetOnEntity(e, &c) {
			continue
		}
		values[c.Name], sources[c.Name] = nil, sourceName(c.Source)
		if c.Value != nil {
			values[c.Name] = shownValue(c.Value)
		}
	}
	name := &e.name
	if e.isDefault {
		name = nil
	}
	return cli.Object{"entity": cli.Object{e.kind: name}, "configs": values, "sources": sources}
}

func quotasJSON(e *kmsg.DescribeClientQuotasResponseEntry) cli.Object {
	kinds := map[string]string{"user": "users", "client-id": "clients", "ip": "ips"}
	names, values := cli.Object{}, cli.Object{}
	for _, part := range e.Entity {
		names[kinds[part.Type]] = part.Name
	}
	for _, v := range e.Values {
		values[v.Key] = strconv.FormatFloat(v.Value, 'f', -1, 64)
	}
	return cli.Object{"entity": names, "configs": values}
}

func znodeEntityJSON(e znode.Entity) cli.Object {
	decode := func(name string) any {
		if name == znode.DefaultName {
			return nil
		}
		decoded, _ := znode.Desanitize(name) // A malformed name is shown as it is.
		return cmp.Or(decoded, name)
	}
	names := cli.Object{string(e.Type): decode(e.Name)}
	if e.Client != "" {
		names["clients"] = decode(e.Client)
	}
	return names
}

func znodeConfigJSON(config map[string]string) cli.Object {
	values := cli.Object{}
	for key, value := range config {
		values[key] = printable.RedactURLs(value)
	}
	return values
}

// aclsJSON returns an object for each entry of the principals, or of everyone if none is given.
func aclsJSON(all map[acl.Pattern][]acl.Entry, principals []principal.Principal) (objects []cli.Object) {
	byText := func(a, b acl.Entry) int { return cmp.Compare(entryText(a), entryText(b)) }
	for _, p := range sortedPatterns(all) {
		for _, e := range slices.SortedFunc(slices.Values(all[p]), byText) {
			isOwner := func(user principal.Principal) bool { return user.String() == e.Principal }
			if len(principals) > 0 && !slices.ContainsFunc(principals, isOwner) {
				continue
			}
			objects = append(objects, cli.Object{
				"resource_type": p.Resource.String(), "name": p.Name, "pattern_type": p.Type.String(),
				"principal": e.Principal, "host": e.Host,
				"operation": e.Operation.String(), "permission": e.Permission.String(),
			})
		}
	}
	return objects
}

func tokenJSON(t *kmsg.DescribeDelegationTokenResponseTokenDetail) cli.Object {
	var renewers []string
	for _, r := range t.Renewers {
		renewers = append(renewers, r.PrincipalType+":"+r.PrincipalName)
	}
	return cli.Object{
		"id": t.TokenID, "hmac": base64.StdEncoding.EncodeToString(t.HMAC), "renewers": renewers,
		"owner":           t.PrincipalType + ":" + t.PrincipalName,
		"requester":       t.TokenRequesterPrincipalType + ":" + t.TokenRequesterPrincipalName,
		"issue_timestamp": t.IssueTimestamp, "expiry_timestamp": t.ExpiryTimestamp, "max_timestamp": t.MaxTimestamp,
	}
}

func nodeJSON(n *kmsg.DescribeClusterResponseBroker) cli.Object {
	return cli.Object{"id": n.NodeID, "host": n.Host, "port": n.Port, "rack": n.Rack, "fenced": n.IsFenced}
}

func apiVersionsJSON(
	n *kmsg.DescribeClusterResponseBroker, keys []kmsg.ApiVersionsResponseApiKey,
) cli.Object {
	var apis []cli.Object
	for _, k := range keys {
		apis = append(apis, cli.Object{
			"key": k.ApiKey, "name": kmsg.NameForKey(k.ApiKey), "min_version": k.MinVersion, "max_version": k.MaxVersion,
		})
	}
	node := nodeJSON(n)
	node["apis"] = apis
	return node
}

func (q *quorumView) replicasJSON(list []quorumReplica) (objects []cli.Object) {
	endpoints := map[int32][]string{}
	for _, n := range q.nodes {
		for _, l := range n.Listeners {
			address := net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
			endpoints[n.NodeID] = append(endpoints[n.NodeID], l.Name+"://"+address)
		}
	}
	for _, r := range list {
		objects = append(objects, cli.Object{
			"id": r.ReplicaID, "directory_id": cli.FormatUUID(r.ReplicaDirectoryID), "endpoints": endpoints[r.ReplicaID],
		})
	}
	return objects
}

// none is a cell without a value, which is null in JSON.
type none struct{}

func (none) String() string { return "None" }

// MarshalJSON implements json.Marshaler.
func (none) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// commaList is a cell with several values, which is an array in JSON.
type commaList []string

func (l commaList) String() string { return strings.Join(l, ",") }

// tableJSON returns an object for each row of printTable. A heading such as ProducerId becomes producer_id.
func tableJSON(rows [][]any) (objects []cli.Object) {
	word := regexp.MustCompile(`[A-Z]?[a-z]+`)
	var fields []string
	for _, heading := range rows[0] {
		words := word.FindAllString(heading.(string), -1)
		fields = append(fields, strings.ToLower(strings.Join(words, "_")))
	}
	for _, row := range rows[1:] {
		object := cli.Object{}
		for i, cell := range row {
			object[fields[i]] = cell
		}
		objects = append(objects, object)
	}
	return objects
}
