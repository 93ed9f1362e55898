package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// oldClientsTimeout bounds how long a silent broker delays an upgrade.
const oldClientsTimeout = 5 * time.Second

// warnOfOldClients names the clients that a new level of metadata.version would cut off. It never fails the
// command: the setting that it names also helps after the upgrade.
func warnOfOldClients(ctx context.Context, env *cli.Env, c *clusterClient, node kmsg.Requestor, level int16) {
	if meta.HasOldRequestVersions(level) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, oldClientsTimeout)
	defer cancel()
	servesThem := func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == meta.FeatureMetadata && meta.HasOldRequestVersions(f.MaxVersionLevel)
	}
	current, err := kclient.RequestAPIVersions(ctx, node)
	if err != nil || !slices.ContainsFunc(current.FinalizedFeatures, servesThem) {
		return
	}
	reports, err := brokerReports(ctx, c)
	groups := health.GroupOldClients(reports, health.OldVersionsUntilUpgrade)
	if err == nil && len(groups) == 0 {
		return
	}
	fmt.Fprintln(env.Err, "Warning: from metadata.version 4.0 on, brokers refuse old request versions, unless they have the dynamic config kalda.keep.old.request.versions=true.")
	for _, g := range groups {
		fmt.Fprintf(env.Err, "  %s\n    %s\n", g.Cause, g.Clients)
	}
	if err != nil {
		fmt.Fprintf(env.Err, "  could not ask every broker which clients send them: %v\n", err)
	}
}

// brokerReports returns the reports of the live brokers, with nil for one that sends none, and the first
// error.
func brokerReports(ctx context.Context, c *clusterClient) ([]*health.Report, error) {
	if c.toControllers {
		return nil, errors.New("that needs --bootstrap-server")
	}
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	reports, errs := make([]*health.Report, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var calls sync.WaitGroup
	for i, b := range cluster.Brokers {
		calls.Go(func() {
			answer, _, err := healthquery.Ask(ctx, c.Broker(int(b.NodeID)), healthquery.Question{})
			reports[i], errs[i] = answer.Report, err
		})
	}
	calls.Wait()
	return reports, cmp.Or(errs...)
}
