package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/tool/opt"
)

// ProfileVariable names a client file, from which a tool takes the address and the login of a cluster.
const ProfileVariable = "KALDA_PROFILE"

// ApplyProfile adds the profile to a command line, as --bootstrap-server and --command-config. It adds both
// or neither, so the profile's secrets never go to an address that the command line names. Env.Parse calls
// it; a tool that uses its Spec directly must do so itself.
func (env *Env) ApplyProfile(s *opt.Spec, o *opt.Options) error {
	if env.Getenv == nil || env.LoadClientFile == nil {
		return nil
	}
	file := env.Getenv(ProfileVariable)
	if file == "" || !needsCluster(s, o) || namesCluster(s, o) {
		return nil
	}
	profile, err := env.LoadClientFile(file)
	if err != nil {
		return fmt.Errorf("%s: %w", ProfileVariable, err)
	}
	servers := strings.TrimSpace(profile["bootstrap.servers"])
	if servers == "" {
		return fmt.Errorf("%s: %s has no bootstrap.servers", ProfileVariable, file)
	}
	namesRegistry := o.Has("schema-registry") || setsProperty(o, "schema.registry.url")
	if namesRegistry && hasRegistryLogin(profile) {
		return fmt.Errorf("%s: its login is not sent to a registry that the command line names; "+
			"pass the file as --command-config", ProfileVariable)
	}
	o.Set("bootstrap-server", servers)
	o.Set("command-config", file)
	return nil
}

func needsCluster(s *opt.Spec, o *opt.Options) bool {
	isClient := s.TakesValue("bootstrap-server") && s.TakesValue("command-config")
	isLocal := s.IsLocal != nil && s.IsLocal(o)
	return isClient && !isLocal && !o.Has("help", "version")
}

// namesCluster reports whether a command line has an address or a client file, under any of their names.
func namesCluster(s *opt.Spec, o *opt.Options) bool {
	// In other tools, these two options take broker ids and a topic's settings.
	hasOldName := slices.ContainsFunc(s.Flags, func(f opt.Flag) bool {
		isAddress := f.Name == "broker-list" && strings.HasPrefix(f.Arg, "host:port")
		isFile := f.Name == "config" && f.Arg == "file"
		return (isAddress || isFile) && o.Has(f.Name)
	})
	hasAddress := o.Has("bootstrap-server", "bootstrap-controller", "zookeeper", "authorizer-properties")
	hasFile := o.Has("command-config", "admin.config", "config-file", "consumer.config", "consumer-config",
		"producer.config")
	return hasOldName || hasAddress || hasFile || setsProperty(o, "bootstrap.servers")
}

func setsProperty(o *opt.Options, key string) bool {
	options := []string{"command-property", "consumer-property", "producer-property", "producer-props"}
	for _, name := range options {
		for _, pair := range o.AllValues(name) {
			given, _, _ := strings.Cut(pair, "=")
			if strings.TrimSpace(given) == key {
				return true
			}
		}
	}
	return false
}

func hasRegistryLogin(profile map[string]string) bool {
	for key := range profile {
		if strings.Contains(key, "basic.auth.") || strings.Contains(key, "bearer.auth.") {
			return true
		}
	}
	return false
}
