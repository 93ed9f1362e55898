package apps

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/transfer/source"
)

// listing is a kind of thing that is not copied, but only named.
type listing struct {
	name  string // of the kind
	what  string // the heading of its notes
	right string // that the list takes
	list  func(context.Context, *kgo.Client) (printableNames []string, err error)
	// isACLs marks the list that a backup does without, because it holds the ACLs themselves.
	isACLs bool
	// isLack marks a list of what a cluster lacks, so the same name on the destination is no remedy.
	isLack bool
}

const (
	describeCluster = "Describe on the cluster"
	describeConfigs = "DescribeConfigs on the cluster"

	resourceClientMetrics kmsg.ConfigResourceType = 16
)

var listings = []listing{
	{name: "SCRAM users", what: "the SCRAM passwords of these users", right: describeCluster, list: listUsers},
	{name: "delegation tokens", what: "these delegation tokens", right: "DescribeTokens", list: listTokens},
	{name: "ACLs", what: "the ACLs of these principals", right: describeCluster, list: listPrincipals, isACLs: true},
	{
		name: "subscriptions to clients' metrics", what: "these subscriptions to clients' metrics",
		right: describeConfigs, list: listSubscriptions,
	},
	{
		name: "dynamic settings of all brokers", what: "these dynamic settings of all brokers",
		right: describeConfigs, list: listBrokerSettings,
	},
	{
		name: "share groups", what: "these share groups, which show no position",
		right: "Describe on the groups", list: listShareGroupsWithoutOffsets, isLack: true,
	},
}

func (l listing) read(ctx context.Context, client *kgo.Client) (notes []appstate.Note, err error) {
	names, err := l.list(ctx, client)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		notes = append(notes, appstate.Note{What: l.what, Name: name})
	}
	return notes, err
}

func (l listing) selectFrom(notes []appstate.Note) []appstate.Note {
	return slices.DeleteFunc(slices.Clone(notes), func(n appstate.Note) bool { return n.What != l.what })
}

// stillMissing leaves out the notes about names that the destination has by now.
func stillMissing(ctx context.Context, client *kgo.Client, notes []appstate.Note) []appstate.Note {
	present := map[appstate.Note]bool{}
	for _, l := range listings {
		if l.isLack || len(l.selectFrom(notes)) == 0 {
			continue
		}
		found, _ := l.read(ctx, client) // After an error, the names stay listed.
		for _, n := range found {
			present[n] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(notes), func(n appstate.Note) bool { return present[n] })
}

func listUsers(ctx context.Context, client *kgo.Client) (names []string, err error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	resp, err := call[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, client, req)
	if err != nil {
		return nil, err
	}
	for _, result := range resp.Results {
		names = append(names, printable.Name(result.User))
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

func listTokens(ctx context.Context, client *kgo.Client) (names []string, err error) {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	resp, err := call[*kmsg.DescribeDelegationTokenResponse](ctx, client, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.TokenDetails {
		names = append(names, printable.Name(t.TokenID)+" of "+printable.Name(t.PrincipalName))
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

// listPrincipals counts each one's rules, so that it stays listed while the destination has only some.
func listPrincipals(ctx context.Context, client *kgo.Client) (names []string, err error) {
	resp, err := call[*kmsg.DescribeACLsResponse](ctx, client, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return nil, err
	}
	rules := map[string]int{}
	for _, resource := range resp.Resources {
		for _, rule := range resource.ACLs {
			rules[rule.Principal]++
		}
	}
	for principal, count := range rules {
		names = append(names, fmt.Sprintf("%s (%d)", printable.Name(principal), count))
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

func listSubscriptions(ctx context.Context, client *kgo.Client) ([]string, error) {
	names, err := listResources(ctx, client, resourceClientMetrics)
	return printable.Names(names), err
}

// listResources names the resources of a type that have settings.
func listResources(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType,
) (names []string, err error) {
	req := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kind)}}
	resp, err := call[*kmsg.ListConfigResourcesResponse](ctx, client, req)
	if err != nil {
		return nil, err
	}
	if resp.Version == 0 && kind != resourceClientMetrics { // Before Kafka 4.1, it lists only those.
		return nil, kerr.UnsupportedVersion
	}
	for _, resource := range resp.ConfigResources {
		names = append(names, resource.Name)
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

func listBrokerSettings(ctx context.Context, client *kgo.Client) (names []string, err error) {
	resp, err := call[*kmsg.DescribeConfigsResponse](ctx, client, &kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}},
	})
	if err != nil || len(resp.Resources) == 0 {
		return nil, err
	}
	for _, c := range resp.Resources[0].Configs {
		// Controllers set min.insync.replicas by themselves.
		if c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig && c.Name != "min.insync.replicas" {
			names = append(names, printable.Name(c.Name))
		}
	}
	return names, kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// listShareGroupsWithoutOffsets includes single partitions. Apache Kafka shows no start offset before the
// first acknowledgement, or if it cannot read the state, although records may be waiting.
func listShareGroupsWithoutOffsets(ctx context.Context, client *kgo.Client) (names []string, err error) {
	groups, err := source.ShareGroups(ctx, client, nil)
	for _, g := range groups {
		if len(g.Offsets) == 0 {
			names = append(names, printable.Name(g.Name))
		}
		for _, o := range g.Offsets {
			if o.Offset < 0 {
				names = append(names, fmt.Sprintf("%s in %v", printable.Name(g.Name), o.Partition))
			}
		}
	}
	return names, err
}
