package admin

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// featureNames returns the names of all features except metadata.version, in the order that Apache's tools
// print them.
func featureNames() []string {
	return []string{
		meta.FeatureKRaft, meta.FeatureTransaction, meta.FeatureGroup, meta.FeatureELR,
		meta.FeatureShare, meta.FeatureStreams,
	}
}

// defaultLevel returns the default level of a feature at the metadata.version mv.
func defaultLevel(feature string, mv int16) int16 {
	// levelByFirstVersions returns the default level at mv. Its nth argument is the first metadata version in
	// which the default level is at least n.
	levelByFirstVersions := func(versions ...string) int16 {
		level := int16(0)
		for i, v := range versions {
			if first, ok := meta.ParseMetadataVersion(v); ok && mv >= first {
				level = int16(i + 1)
			}
		}
		return level
	}
	switch feature {
	case meta.FeatureKRaft:
		return levelByFirstVersions("3.9-IV0")
	case meta.FeatureTransaction:
		return levelByFirstVersions("4.0-IV2", "4.0-IV2")
	case meta.FeatureGroup:
		return levelByFirstVersions("4.0-IV0")
	case meta.FeatureELR:
		return levelByFirstVersions("4.1-IV0")
	case meta.FeatureShare:
		return levelByFirstVersions("4.2-IV0", "4.4-IV0")
	}
	return levelByFirstVersions("4.2-IV1") // meta.FeatureStreams
}

// VersionMapping prints the feature levels of a release, for kafka-features and kafka-storage.
func VersionMapping(env *cli.Env, o *opt.Options) int {
	name := o.ValueOr("release-version", meta.MetadataVersionName(meta.LatestMetadataVersion))
	mv, ok := meta.ParseMetadataVersion(name)
	if !ok {
		fmt.Fprintf(env.Err, "Unknown metadata.version '%s'. Supported metadata.version are: %s\n", name,
			strings.Join(meta.MetadataVersionNames(), ", "))
		return 1
	}
	if env.WantsJSON() {
		env.AddJSON(featureAsJSON(meta.FeatureMetadata, mv))
		for _, f := range featureNames() {
			env.AddJSON(featureAsJSON(f, defaultLevel(f, mv)))
		}
		return 0
	}
	fmt.Fprintf(env.Out, "metadata.version=%d (%s)\n", mv, name)
	for _, f := range featureNames() {
		fmt.Fprintf(env.Out, "%s=%d\n", f, defaultLevel(f, mv))
	}
	return 0
}

// FeatureDependencies prints what feature levels depend on, for kafka-features and kafka-storage.
func FeatureDependencies(env *cli.Env, o *opt.Options) int {
	for _, spec := range o.AllValues("feature") {
		if err := printDependencies(env, spec); err != nil {
			fmt.Fprintln(env.Err, err)
			return 1
		}
	}
	return 0
}

// printDependencies prints the dependencies of one feature, given as name=level.
func printDependencies(env *cli.Env, spec string) error {
	name, text, ok := strings.Cut(spec, "=")
	n, err := strconv.ParseInt(text, 10, 16)
	if !ok || err != nil {
		return fmt.Errorf("Invalid feature format: %s. Expected format: 'feature=version' (e.g. 'group.version=1')", spec)
	}
	level := int16(n)
	r, known := meta.SupportedFeatures()[name]
	label := fmt.Sprintf("%s=%d", name, level)
	switch {
	case !known:
		return fmt.Errorf("Unknown feature: %s", name)
	case name == meta.FeatureMetadata:
		if level < r.Min || level > r.Max {
			return fmt.Errorf("Unknown metadata.version %d", level)
		}
		label += " (" + meta.MetadataVersionName(level) + ")"
	case level < r.Min || level > r.Max:
		return fmt.Errorf("Feature level %d is not supported for feature %s", level, name)
	}
	if env.WantsJSON() {
		env.AddJSON(featureAsJSON(name, level))
		return nil
	}
	if requiredVersion := meta.RequiredMetadataVersion(name, level); requiredVersion > 0 {
		fmt.Fprintf(env.Out, "%s requires:\n    %s=%d (%s)\n", label, meta.FeatureMetadata, requiredVersion,
			meta.MetadataVersionName(requiredVersion))
		return nil
	}
	fmt.Fprintf(env.Out, "%s has no dependencies.\n", label)
	return nil
}

func featureAsJSON(name string, level int16) cli.Object {
	levelName := strconv.Itoa(int(level))
	var requires []cli.Object
	if name == meta.FeatureMetadata {
		levelName = meta.MetadataVersionName(level)
	} else if version := meta.RequiredMetadataVersion(name, level); version > 0 {
		requires = append(requires, featureAsJSON(meta.FeatureMetadata, version))
	}
	return cli.Object{"name": name, "level": level, "level_name": levelName, "requires": requires}
}
