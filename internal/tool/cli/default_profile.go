package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/tool/opt"
)

// The default profile is invisible in a command line and in its environment, so whoever runs a command may
// have another cluster in mind. This file keeps it from changing a cluster in silence.

// ErrNoConsent means that the user has not confirmed the default profile's cluster. The command line is
// valid, so no usage should follow.
var ErrNoConsent = errors.New("Nothing was changed, because this command may be meant for localhost.")

// announceDefaultProfile names the cluster, unless the command line only reads. If the tool would otherwise
// have deleted something on localhost, it also needs the user's consent.
func (env *Env) announceDefaultProfile(s *opt.Spec, o *opt.Options, profile map[string]string) error {
	if readsOnly(env.Name, s.Subcommand, o, profile) {
		return nil
	}
	name, servers := env.SavedProfiles().Default(), o.ValueOr("bootstrap-server", "")
	fmt.Fprintf(env.Err, "Using the default profile %s (%s).\n", name, servers)
	if !s.DeletesOnLocalhost || includesLocalhost(servers) {
		return nil
	}
	if IsTerminal(env.In) && IsTerminal(env.Err) && confirmCluster(env.In, env.Err) {
		return nil
	}
	return fmt.Errorf("%w Set %s=%s for the cluster at %s, or add --bootstrap-server localhost:9092.", ErrNoConsent, ProfileVariable, name, servers)
}

func confirmCluster(in io.Reader, prompt io.Writer) bool {
	fmt.Fprint(prompt, "This cannot be undone. Do you mean that cluster, and not localhost:9092? (y/n) ")
	answer, _ := bufio.NewReader(in).ReadString('\n')
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer)))
}

func includesLocalhost(servers string) bool {
	return slices.ContainsFunc(strings.Fields(strings.ReplaceAll(servers, ",", " ")), func(address string) bool {
		return slices.Contains([]string{"localhost:9092", "127.0.0.1:9092", "[::1]:9092"}, address)
	})
}

// readsOnly reports whether a command line is known to change nothing in its cluster. A tool or an action
// that is missing here counts as a change.
func readsOnly(tool, subcommand string, o *opt.Options, profile map[string]string) bool {
	word := subcommand
	if word == "" && len(o.Positional) > 0 {
		word = o.Positional[0]
	}
	is := func(actions ...string) bool { return slices.Contains(actions, word) }
	switch strings.TrimPrefix(tool, "kafka-") {
	case "backup", "broker-api-versions", "can-stop", "clients", "completion", "doctor", "export", "get-offsets",
		"groups", "lag", "log-dirs", "replica-verification":
		return true
	case "acls", "client-metrics", "configs", "delegation-tokens", "topics":
		return o.Has("list", "describe") && !o.Has("add", "remove")
	case "consume": // A named group commits its offsets.
		return !o.Has("group") && !setsProperty(o, "group.id")
	case "console-consumer", "consumer-perf-test": // These also join the group that a file names.
		return !o.Has("group") && !setsProperty(o, "group.id") && profile["group.id"] == ""
	case "consumer-groups", "share-groups", "streams-groups":
		return o.Has("list", "describe", "validate-regex") || o.Has("reset-offsets") && !o.Has("execute")
	case "apply", "balance":
		return !o.Has("execute")
	case "decommission", "streams-application-reset":
		return o.Has("dry-run")
	case "reassign-partitions": // --verify removes the throttles.
		return o.Has("list", "generate") || o.Has("verify") && o.Has("preserve-throttles")
	case "mirror":
		return is("status") || o.Has("dry-run")
	case "users":
		return is("", "list")
	case "cluster":
		return is("cluster-id", "list-endpoints", "api-versions")
	case "features", "metadata-quorum":
		return o.Has("dry-run") || is("describe", "version-mapping", "feature-dependencies")
	case "transactions":
		return is("list", "describe", "describe-producers", "find-hanging")
	}
	return false
}
