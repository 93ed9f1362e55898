package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/tool/opt"
)

// ProfileVariable names a saved profile or a client file, from which a tool takes the address and the login
// of a cluster.
const ProfileVariable = "KALDA_PROFILE"

// ProfileFile returns the client file of the profile in use, or "". A saved name comes before a file of that
// name, so that the working directory cannot change which cluster is meant.
func (env *Env) ProfileFile() (string, error) {
	saved := env.SavedProfiles()
	chosen := env.Getenv(ProfileVariable)
	if chosen == "" {
		if name := saved.Default(); name != "" {
			return saved.File(name)
		}
		return "", nil
	}
	if file, err := saved.File(chosen); err == nil {
		return file, nil
	}
	file := env.ExpandHome(chosen)
	if _, err := os.Stat(file); err != nil {
		return "", fmt.Errorf("%s names neither a saved profile nor a file: %w", ProfileVariable, err)
	}
	if !isRegularFile(file) {
		return "", fmt.Errorf("%s: %s is not a regular file", ProfileVariable, file)
	}
	return file, nil
}

// ExpandHome resolves the ~/ of a path that no shell has expanded.
func (env *Env) ExpandHome(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		return env.Getenv("HOME") + "/" + rest
	}
	return path
}

// ApplyProfile completes a command line that names no address. If it names a client file, the address is that
// file's. Otherwise the profile gives both the address and the file, so its secrets never go to an address
// that the command line names. Env.Parse calls it; a tool that uses its Spec directly must do so itself.
func (env *Env) ApplyProfile(s *opt.Spec, o *opt.Options) error {
	fileOptions := clientFileOptions(s)
	env.warnOfUnusedFiles(s, o, fileOptions)
	if env.Name != "backup" && readsOnly(env.Name, s.Subcommand, o, nil) { // A backup changes its repository.
		env.NoteListing()
	}
	if env.Getenv == nil || len(fileOptions) == 0 || !needsAddress(s, o) || env.LoadClientFile == nil {
		return nil
	}
	if s.DeletesOnLocalhost && o.Has(fileOptions...) {
		return nil
	}
	for _, name := range fileOptions {
		if o.Has(name) {
			env.TakeAddressFromFile(o, "bootstrap-server", name)
			return nil
		}
	}
	file, err := env.ProfileFile()
	if err != nil || file == "" {
		return err
	}
	profile, err := env.LoadClientFile(file)
	if err != nil {
		return fmt.Errorf("%s: %w", ProfileVariable, err)
	}
	servers := strings.TrimSpace(profile["bootstrap.servers"])
	if servers == "" {
		return fmt.Errorf("%s: %s has no bootstrap.servers", ProfileVariable, file)
	}
	if service := otherRecipientOfLogin(o, profile); service != "" {
		return fmt.Errorf("%s: its login is not sent to a %s that the command line names; "+
			"pass the file as --command-config", ProfileVariable, service)
	}
	o.Set("bootstrap-server", servers)
	o.Set(fileOptions[0], file)
	if env.Getenv(ProfileVariable) != "" {
		return nil
	}
	return env.announceDefaultProfile(s, o, profile)
}

// warnOfUnusedFiles names a file for Kafka in a command line that goes to ZooKeeper, and the reverse.
// Apache's tools that reach both ignore it in silence.
func (env *Env) warnOfUnusedFiles(s *opt.Spec, o *opt.Options, fileOptions []string) {
	if !strings.HasPrefix(env.Name, "kafka-") || s.DeletesOnLocalhost {
		return
	}
	usesZooKeeper := o.Has("zookeeper", "authorizer-properties")
	if o.Has("zk-tls-config-file") && !usesZooKeeper {
		fmt.Fprintln(env.Err, "Warning: --zk-tls-config-file is not used, because the command does not connect to ZooKeeper.")
	}
	for _, name := range fileOptions {
		if o.Has(name) && usesZooKeeper && !o.Has("bootstrap-server", "bootstrap-controller") {
			fmt.Fprintf(env.Err, "Warning: --%s does not protect the connection to ZooKeeper.\n", name)
		}
	}
}

// TakeAddressFromFile sets an absent address option to the bootstrap.servers of the file that another option
// names.
func (env *Env) TakeAddressFromFile(o *opt.Options, addressOption, fileOption string) {
	file := o.ValueOr(fileOption, "")
	if o.Has(addressOption) || env.LoadClientFile == nil || file == "" {
		return
	}
	settings, err := env.LoadClientFile(file)
	if err != nil {
		fmt.Fprintln(env.Err, "Warning: cannot look for bootstrap.servers:", err)
	}
	if servers := strings.TrimSpace(settings["bootstrap.servers"]); servers != "" {
		o.Set(addressOption, servers)
	}
}

// clientFileOptions returns the tool's options that name a client file, the preferred one first.
func clientFileOptions(s *opt.Spec) []string {
	names := []string{
		"command-config", "admin.config", "config-file", "consumer.config", "consumer-config", "producer.config",
		"config",
	}
	return slices.DeleteFunc(names, func(name string) bool { return !hasFlag(s, name, "file") })
}

// hasFlag also compares the placeholder, because in some tools --broker-list takes ids, and --config a
// setting.
func hasFlag(s *opt.Spec, name, placeholder string) bool {
	return slices.ContainsFunc(s.Flags, func(f opt.Flag) bool {
		return f.Name == name && strings.HasPrefix(f.Arg, placeholder)
	})
}

// needsAddress reports whether a command line is about a cluster, and does not say where that is.
func needsAddress(s *opt.Spec, o *opt.Options) bool {
	isLocal := o.Has("help", "version") || s.IsLocal != nil && s.IsLocal(o)
	if isLocal || !s.TakesValue("bootstrap-server") {
		return false
	}
	hasOldName := o.Has("broker-list") && hasFlag(s, "broker-list", "host:port")
	hasAddress := o.Has("bootstrap-server", "bootstrap-controller", "zookeeper", "authorizer-properties")
	return !hasOldName && !hasAddress && !setsProperty(o, "bootstrap.servers")
}

func setsProperty(o *opt.Options, key string) bool { return len(propertyValues(o, key)) > 0 }

// propertyValues returns the values that the command line gives to any of these client properties.
func propertyValues(o *opt.Options, keys ...string) []string {
	var values []string
	options := []string{"command-property", "consumer-property", "producer-property", "producer-props"}
	for _, name := range options {
		for _, pair := range o.AllValues(name) {
			key, value, _ := strings.Cut(pair, "=")
			if slices.Contains(keys, strings.TrimSpace(key)) {
				values = append(values, strings.TrimSpace(value))
			}
		}
	}
	return values
}

// otherRecipientOfLogin returns the kind of service, other than a broker, that would receive the profile's
// login at an address that only the command line names. It returns "" if there is none.
func otherRecipientOfLogin(o *opt.Options, profile map[string]string) string {
	const source = "basic.auth.credentials.source"
	inheritsLogin := slices.Contains(propertyValues(o, source, "schema.registry."+source), "SASL_INHERIT")
	registries := slices.Concat(o.AllValues("schema-registry"), propertyValues(o, "schema.registry.url"))
	isForeign := func(urls string) bool { return !client.Includes(profile["schema.registry.url"], urls) }
	switch {
	case slices.ContainsFunc(registries, isForeign) && (inheritsLogin || hasRegistryLogin(profile)):
		return "registry"
	case setsProperty(o, "sasl.oauthbearer.token.endpoint.url"):
		return "token endpoint"
	}
	return ""
}

func hasRegistryLogin(profile map[string]string) bool {
	for key := range profile {
		if strings.Contains(key, "basic.auth.") || strings.Contains(key, "bearer.auth.") {
			return true
		}
	}
	return false
}
