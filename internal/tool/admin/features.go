package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// adminFlags returns the connection options of tools that can talk to either brokers or controllers.
func adminFlags() []opt.Flag {
	return []opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to."),
		opt.Value("bootstrap-controller", "host:port,...", "The controllers to connect to, instead of brokers."),
		opt.Value("command-config", "file", "Properties file for the admin client."),
	}
}

// Features is kafka-features.
func Features(env *cli.Env, args []string) int {
	global := &opt.Spec{About: "This tool manages feature flags in Kafka.", Flags: adminFlags()}
	return env.RunSubcommands(args, global, append(featureChangeCommands(), []cli.Command{
		{
			Name: "describe", Spec: &opt.Spec{About: "Describes the current active feature flags.", Flags: []opt.Flag{
				cli.JSONFlag(),
				opt.Value("node-id", "id", "The ID of the node to query."),
			}},
			Run: func(env *cli.Env, o *opt.Options) int { return runWithCluster(env, o, describeFeatures) },
		},
		{
			Name: "version-mapping", Spec: &opt.Spec{
				About: "Look up the corresponding features for a given metadata version.",
				Flags: []opt.Flag{
					cli.JSONFlag(),
					opt.Value("release-version", "version", "The release to look up (default: the latest)."),
				},
			},
			Run: VersionMapping,
		},
		{
			Name: "feature-dependencies", Spec: &opt.Spec{
				About: "Look up dependencies for a given feature version.",
				Flags: []opt.Flag{
					cli.JSONFlag(),
					opt.Values("feature", "name=level", "The feature level to look up. Repeatable."),
				},
			},
			Required: []string{"feature"},
			Run:      FeatureDependencies,
		},
	}...))
}

func describeFeatures(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	node := kmsg.Requestor(c.SeedBrokers()[0])
	if o.Has("node-id") {
		id, err := o.Int("node-id", 0)
		if err != nil {
			return err
		}
		node = kclient.Broker{Client: c.Client, ID: int32(id)}
		if c.toControllers {
			if node, err = kclient.ControllerWithID(ctx, c.Client, int32(id)); err != nil {
				return err
			}
		}
	}
	resp, err := kclient.RequestAPIVersions(ctx, node)
	if err != nil {
		return err
	}
	finalized := make(map[string]int16)
	for _, f := range resp.FinalizedFeatures {
		finalized[f.Name] = f.MaxVersionLevel
	}
	features := resp.SupportedFeatures
	slices.SortFunc(features, func(a, b kmsg.ApiVersionsResponseSupportedFeature) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	epoch := "-"
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = strconv.FormatInt(resp.FinalizedFeaturesEpoch, 10)
	}
	for _, f := range features {
		level := func(n int16) string {
			if f.Name == meta.FeatureMetadata && n > 0 {
				return meta.MetadataVersionName(n)
			}
			return strconv.Itoa(int(n))
		}
		if env.WantsJSON() {
			env.AddJSON(cli.Object{
				"name": f.Name, "min_level": f.MinVersion, "max_level": f.MaxVersion, "level": finalized[f.Name],
				"level_name": level(finalized[f.Name]), "epoch": cli.NullIfNegative(resp.FinalizedFeaturesEpoch),
			})
			continue
		}
		fmt.Fprintf(env.Out, "Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: %-15s  Epoch: %s\n", f.Name, level(f.MinVersion), level(f.MaxVersion),
			level(finalized[f.Name]), epoch)
	}
	return nil
}
