package container

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/imageenv"
	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/storage"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/daemon"
)

// The paths and the default cluster id of Apache's image.
const (
	mountedConfig    = "/mnt/shared/config/server.properties"
	finalConfig      = "/opt/kafka/config/server.properties"
	secretsDir       = "/etc/kafka/secrets"
	defaultLogDir    = "/tmp/kraft-combined-logs"
	defaultClusterID = "5L6g3nShT-eMCtK--X86sw"
)

const generatedHeader = "# Written at each start, from " + mountedConfig + " and the KAFKA_* variables.\n"

// replaceGenerated writes a file unless that would replace one that this command did not write.
func replaceGenerated(path, text string) error {
	switch old, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case !bytes.HasPrefix(old, []byte(generatedHeader)):
		return fmt.Errorf("%s was not written by this command, and is kept", path)
	}
	return writeFile(path, text)
}

func runKafka(env *cli.Env, vars imageenv.Variables) int {
	settings, err := kafkaSettings(vars)
	if err != nil {
		return fail(env, err)
	}
	var text strings.Builder
	text.WriteString(generatedHeader)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%s=%s\n", textfile.Escape(key), textfile.Escape(settings[key]))
	}
	file := imagePath(vars, finalConfig)
	if err := replaceGenerated(file, text.String()); err != nil {
		return fail(env, fmt.Errorf("%w; that path is for a generated file: put your own at %s", err,
			mountedConfig))
	}
	if settings["process.roles"] != "" {
		if code := formatIfNew(env, vars, file); code != 0 {
			return code
		}
	}
	return env.Hooks.Server(file, nil)
}

// formatIfNew formats a KRaft node's folders only if they are all new.
func formatIfNew(env *cli.Env, vars imageenv.Variables, file string) int {
	cfg, _, err := config.Load(file, nil)
	if err != nil {
		return fail(env, err)
	}
	found, err := storage.Check(vfs.OS(), storage.NodeOf(cfg), vars["CLUSTER_ID"])
	switch {
	case errors.Is(err, storage.ErrNotFormatted):
		args := []string{"format", "--config", file, "--cluster-id=" + cmp.Or(vars["CLUSTER_ID"], defaultClusterID)}
		return daemon.Storage(env, append(args, strings.Fields(vars["KALDA_FORMAT_ARGS"])...))
	case err != nil:
		return fail(env, err)
	}
	// The node will not repeat findings that this check has resolved.
	found.LogWarnings(obs.NewLogs(env.Out, cfg.LogLevel()).Named("container"))
	return 0
}

// kafkaSettings merges the mounted file with the variables, which win, and derives what neither sets.
func kafkaSettings(vars imageenv.Variables) (map[string]string, error) {
	mounted := imagePath(vars, mountedConfig)
	data, err := schema.ReadFile(mounted)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	settings, err := textfile.Properties(data)
	if err != nil {
		return nil, textfile.InFile(mounted, err)
	}
	maps.Copy(settings, vars.KafkaSettings())
	setDefault := func(key, value string) {
		if settings[key] == "" && value != "" {
			settings[key] = value
		}
	}
	if settings["process.roles"] == "" && settings["zookeeper.connect"] == "" && !namesQuorum(settings) {
		if settings["listeners"] == "" {
			setDefault("listeners", "PLAINTEXT://:9092,CONTROLLER://localhost:9093")
			setDefault("advertised.listeners", "PLAINTEXT://localhost:9092")
		}
		setDefault("process.roles", "broker,controller")
		setDefault("controller.listener.names", "CONTROLLER")
		setDefault("node.id", cmp.Or(settings["broker.id"], "1"))
		setDefault("log.dirs", cmp.Or(settings["log.dir"], imagePath(vars, defaultLogDir)))
	}
	listenerHost := regexp.MustCompile(`://[^,]*:`)
	setDefault("listeners", listenerHost.ReplaceAllString(settings["advertised.listeners"], "://0.0.0.0:"))
	setDefault("kalda.log.level", logLevel(vars["KAFKA_LOG4J_ROOT_LOGLEVEL"]))
	if !namesQuorum(settings) && strings.Contains(settings["process.roles"], "broker") {
		setDefault("controller.quorum.voters", soleVoter(settings))
	}
	return settings, resolveSecrets(settings, imagePath(vars, secretsDir))
}

func namesQuorum(settings map[string]string) bool {
	return settings["controller.quorum.voters"] != "" || settings["controller.quorum.bootstrap.servers"] != ""
}

// soleVoter returns this node as a voter, or "" if it is no controller. Testcontainers may name no voters.
func soleVoter(settings map[string]string) string {
	name, _, _ := strings.Cut(settings["controller.listener.names"], ",")
	for listener := range strings.SplitSeq(settings["listeners"], ",") {
		if addr, ok := strings.CutPrefix(strings.TrimSpace(listener), name+"://"); ok {
			if port, isWildcard := strings.CutPrefix(strings.TrimPrefix(addr, "0.0.0.0"), ":"); isWildcard {
				addr = "localhost:" + port
			}
			return cmp.Or(settings["node.id"], settings["broker.id"]) + "@" + addr
		}
	}
	return ""
}

func logLevel(log4j string) string {
	return strings.NewReplacer("OFF", "ERROR", "FATAL", "ERROR", "ALL", "TRACE").Replace(strings.ToUpper(log4j))
}

// resolveSecrets replaces the names of files in dir by the locations of key stores and by their passwords.
func resolveSecrets(settings map[string]string, dir string) error {
	for _, prefix := range []string{"ssl.keystore.", "ssl.truststore.", "ssl.key."} {
		if name := settings[prefix+"filename"]; name != "" {
			settings[prefix+"location"] = filepath.Join(dir, name)
		}
		if name := settings[prefix+"credentials"]; name != "" {
			password, err := readPassword(filepath.Join(dir, name))
			if err != nil {
				// The message leaves the name out, because people put the password itself there by mistake.
				variable := strings.ToUpper(strings.ReplaceAll("kafka."+prefix+"credentials", ".", "_"))
				return fmt.Errorf("%s must name a readable text file in %s", variable, dir)
			}
			settings[prefix+"password"] = password
		}
		delete(settings, prefix+"filename")
		delete(settings, prefix+"credentials")
	}
	return nil
}

func readPassword(path string) (string, error) {
	data, err := schema.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	return strings.TrimRight(text, "\r\n"), err
}
