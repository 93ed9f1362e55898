package startscript

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/tool/startscript/logconfig"
)

// ContainerVariable is the environment variable that `kalda container` sets.
const ContainerVariable = "KALDA_CONTAINER"

// LogFile is a file that gets a copy of the server's log, or of a part of it.
type LogFile struct {
	Path      string
	Prefix    string // of the lines that belong in the file, after their time and level
	Threshold string // the lowest level, such as WARN; empty for all
	logconfig.Rotation
}

// logger is one of Apache's loggers, with the prefix of Kalda's lines on the same subject.
type logger struct {
	name, prefix string
	defaultFile  string // in the configuration that Kafka's download has
}

// loggers returns those for the whole log first.
func (s Script) loggers() []logger {
	if s.startsZooKeeper() {
		return []logger{
			{logconfig.Root, "", "server.log"},
			{"org.apache.zookeeper", "", ""},
			{"org.apache.zookeeper.audit.Slf4jAuditLogger", "[zookeeper] audit ", ""},
			{"org.apache.zookeeper.audit.Log4jAuditLogger", "[zookeeper] audit ", ""},
		}
	}
	loggers := []logger{
		{logconfig.Root, "", "server.log"},
		{"kafka", "", ""},
		{"org.apache.kafka", "", ""},
		{"kafka.authorizer.logger", "[authorizer] ", "kafka-authorizer.log"},
		{"kafka.controller", "[controller] ", "controller.log"},
		{"org.apache.kafka.controller", "[controller] ", ""},
	}
	for _, prefix := range []string{
		"[controller] leader changed", "[controller] ISR changed", "[controller] replicas changed",
		"[controller] reassignment ", "[controller] partition has no leader",
		"[controller] unclean leader election", "[broker] truncating ", "[broker] a partition is offline",
	} {
		loggers = append(loggers, logger{"state.change.logger", prefix, "state-change.log"})
	}
	for _, prefix := range []string{"[broker] log compacted", "[broker] compaction "} {
		loggers = append(loggers, logger{"kafka.log.LogCleaner", prefix, "log-cleaner.log"},
			logger{"org.apache.kafka.storage.internals.log.LogCleaner", prefix, ""})
	}
	return loggers
}

// BackgroundFiles returns the two files that a server in the background writes whatever its logging
// configuration says: this run's output, and the log of all runs.
func (s Script) BackgroundFiles(getenv func(string) string) (out, log string) {
	dir := s.logDir(getenv, backgroundHome())
	switch s {
	case ZKServer:
		account := "unknown"
		if u, err := user.Current(); err == nil {
			account = u.Username
		}
		out = zkLogName(account) + ".out"
		log = cmp.Or(getenv("ZOO_LOG_FILE"), zkLogName(account)+".log")
	case ZooKeeperServerStart:
		out, log = "zookeeper.out", "zookeeper.log"
	default:
		out, log = "kafkaServer.out", "server.log"
	}
	return filepath.Join(dir, out), filepath.Join(dir, log)
}

func zkLogName(account string) string {
	host, _ := os.Hostname()
	return "zookeeper-" + account + "-server-" + host
}

func (s Script) logDir(getenv func(string) string, home string) string {
	variable := "LOG_DIR"
	if s == ZKServer {
		variable = "ZOO_LOG_DIR"
	}
	return cmp.Or(getenv(variable), filepath.Join(home, "logs"))
}

func (c *Command) home() string { return cmp.Or(c.getenv(homeVariable), installationPath("")) }

// LogFiles returns the files to which Apache's server would log. If the logging configuration cannot be
// understood, it returns the default files together with the error.
func (c *Command) LogFiles(inBackground bool) (files []LogFile, err error) {
	if c.script == KaldaServer || c.script == KaldaZooKeeper {
		return nil, nil
	}
	options := ExtraArgs(c.getenv)
	if inBackground && options.Name != "" && c.script != ZKServer {
		dir := c.script.logDir(c.getenv, c.home())
		files = append(files, LogFile{Path: filepath.Join(dir, options.Name+".out")})
	}
	properties := c.loggingProperties()
	path := c.loggingConfigPath(properties)
	if path == "" {
		return append(files, c.defaultLogFiles(properties)...), nil
	}
	configured, err := c.configuredLogFiles(path, properties)
	if err != nil {
		return append(files, c.defaultLogFiles(properties)...), fmt.Errorf("%s: %w", path, err)
	}
	return append(files, configured...), nil
}

// loggingProperties returns the system properties, with those that the script derives from other variables.
func (c *Command) loggingProperties() map[string]string {
	dir := c.script.logDir(c.getenv, c.home())
	derived := map[string]string{"kafka.logs.dir": dir}
	later := []string{"KAFKA_LOG4J_OPTS", debugVariable, "KAFKA_OPTS", "EXTRA_ARGS", "_JAVA_OPTIONS"}
	if c.script == ZKServer {
		derived = map[string]string{
			"zookeeper.log.dir":     dir,
			"zookeeper.log.file":    cmp.Or(c.getenv("ZOO_LOG_FILE"), zkLogName(c.getenv("USER"))+".log"),
			"zookeeper.root.logger": cmp.Or(c.getenv("ZOO_LOG4J_PROP"), "INFO,CONSOLE"), // until ZooKeeper 3.7
		}
		later = []string{"SERVER_JVMFLAGS", "JVMFLAGS", "_JAVA_OPTIONS"}
	}
	properties := map[string]string{"user.home": c.getenv("HOME"), "user.dir": "."}
	maps.Copy(properties, c.Properties())
	maps.Copy(properties, derived)
	// Only the variables that follow the derived flags on the command line override them.
	for _, f := range c.flags {
		if name, value := f.property(); derived[name] != "" && slices.Contains(later, f.variable) {
			properties[name] = value
		}
	}
	return properties
}

// loggingConfigPath returns the logging configuration that a flag names, or else the installation's, or "".
func (c *Command) loggingConfigPath(properties map[string]string) string {
	named := cmp.Or(properties["log4j2.configurationFile"], properties["log4j.configurationFile"],
		properties["logback.configurationFile"], properties["log4j.configuration"])
	if location, isURL := strings.CutPrefix(named, "file:"); isURL {
		unescaped, _ := url.PathUnescape(location) // It is empty after an error.
		return filepath.Clean(cmp.Or(unescaped, location))
	}
	dirs := []string{filepath.Join(c.home(), "config"), filepath.Join(c.home(), "etc/kafka")}
	names := []string{"log4j2.yaml", "log4j.properties"}
	if c.home() == "/usr" { // Confluent's packages
		dirs = []string{"/etc/kafka"}
	}
	if c.script == ZKServer {
		dirs = []string{cmp.Or(c.getenv("ZOOCFGDIR"), filepath.Join(c.home(), "conf"))}
		names = []string{"logback.xml", "log4j.xml", "log4j.properties"}
	}
	if named != "" { // It is a path, or a resource in the configuration folder.
		dirs = append([]string{""}, dirs...)
		names = []string{named}
	}
	for _, dir := range dirs {
		for _, name := range names {
			if path := filepath.Join(dir, name); isFile(path) {
				return path
			}
		}
	}
	return named
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

func (c *Command) configuredLogFiles(path string, properties map[string]string) (files []LogFile, err error) {
	data, err := schema.ReadUpTo(path, logconfig.MaxSize)
	if err != nil {
		return nil, err
	}
	config, err := logconfig.Parse(path, data, logconfig.Lookup{Properties: properties, Getenv: c.getenv})
	if err != nil {
		return nil, err
	}
	for _, l := range c.script.loggers() {
		appenders, err := config.FileAppenders(l.name)
		if err != nil {
			return nil, err
		}
		for _, a := range appenders {
			files = append(files, LogFile{a.File, l.prefix, a.Threshold, a.Rotation})
		}
	}
	return files, nil
}

// defaultLogFiles follows the configurations in Apache's downloads. ZooKeeper's logs to the console alone.
func (c *Command) defaultLogFiles(properties map[string]string) (files []LogFile) {
	if c.script == ZKServer {
		if !strings.Contains(properties["zookeeper.root.logger"], "ROLLINGFILE") {
			return nil
		}
		return []LogFile{{Path: filepath.Join(properties["zookeeper.log.dir"], properties["zookeeper.log.file"])}}
	}
	// Files that nobody has asked for would only use up a container's ephemeral storage.
	namesDir := c.getenv("LOG_DIR") != "" || c.Properties()["kafka.logs.dir"] != ""
	if c.getenv(ContainerVariable) != "" && !namesDir {
		return nil
	}
	for _, l := range c.script.loggers() {
		if l.defaultFile != "" {
			path := filepath.Join(properties["kafka.logs.dir"], l.defaultFile)
			files = append(files, LogFile{Path: path, Prefix: l.prefix})
		}
	}
	return files
}
