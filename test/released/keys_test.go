package released

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/zoocfg"
)

func TestConfigurationKeys(t *testing.T) {
	zooKeeperMode, _, err := config.Parse("server.properties", "zookeeper.connect=localhost:2181\n", nil)
	check(t, err)
	zooKeeperModeTopic := zooKeeperMode.DescribeTopic(nil, config.Dynamic{})
	isKnown := map[string]func(key string) bool{
		"broker":         func(key string) bool { return config.BrokerKey(key) != nil },
		"topic":          func(key string) bool { return config.TopicKey(key) != nil },
		"group":          func(key string) bool { return config.GroupKey(key) != nil },
		"client-metrics": func(key string) bool { return config.ClientMetricsKey(key) != nil },
		"zoo.cfg":        func(key string) bool { return zoocfg.Lookup(key) != nil },

		// These two list only the keys that KRaft mode lacks.
		"zookeeper-mode-broker": func(key string) bool {
			return zooKeeperMode.Key(key) != nil && (!*recording || config.BrokerKey(key) == nil)
		},
		"zookeeper-mode-topic": func(key string) bool {
			return slices.ContainsFunc(zooKeeperModeTopic, func(e config.Entry) bool { return e.Key.Name == key }) &&
				(!*recording || config.TopicKey(key) == nil)
		},
	}
	candidates := func() (items []string) {
		// These pages are generated from the tables of keys, and have a row for each.
		for _, page := range []string{"docs/reference/configuration.md", "docs/reference/zoo-configuration.md"} {
			for kind := range isKnown {
				items = append(items, withPrefix(kind, findInSource(t, page, "(?m)^\\| `([^`]+)` \\|"))...)
			}
		}
		return items
	}
	requireEach(t, "keys.txt", candidates, func(item string) bool {
		kind, key, _ := strings.Cut(item, " ")
		return isKnown[kind](key)
	})
}

// containerCases cover the variables that the release's `kalda container` reads by name, and each rule by
// which a KAFKA_* variable becomes a key. Before the arrow stand the arguments, and after it a file below
// KALDA_ROOT and a text that the file must then contain. ROOT stands for that folder.
const containerCases = `kafka KAFKA_NUM_PARTITIONS=7 => opt/kafka/config/server.properties num.partitions=7
kafka KAFKA_A__B___C=7 => opt/kafka/config/server.properties a_b-c=7
kafka KAFKA_LOG4J_ROOT_LOGLEVEL=FATAL => opt/kafka/config/server.properties kalda.log.level=ERROR
kafka KAFKA_SSL_KEYSTORE_FILENAME=file => opt/kafka/config/server.properties ssl.keystore.location=ROOT/etc/kafka/secrets/file
kafka KAFKA_SSL_TRUSTSTORE_FILENAME=file => opt/kafka/config/server.properties ssl.truststore.location=ROOT/etc/kafka/secrets/file
kafka KAFKA_SSL_KEYSTORE_CREDENTIALS=file => opt/kafka/config/server.properties ssl.keystore.password=secret
kafka KAFKA_SSL_TRUSTSTORE_CREDENTIALS=file => opt/kafka/config/server.properties ssl.truststore.password=secret
kafka KAFKA_SSL_KEY_CREDENTIALS=file => opt/kafka/config/server.properties ssl.key.password=secret
kafka KAFKA_LOG_DIRS=ROOT/logs CLUSTER_ID=r1a0WbGkQ5mZ3x8NcT7vHg => logs/meta.properties cluster.id=r1a0WbGkQ5mZ3x8NcT7vHg
kafka KAFKA_LOG_DIRS=ROOT/logs KALDA_FORMAT_ARGS=--add-scram=SCRAM-SHA-256=[name=alice,password=secret] => logs/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint alice
kafka KAFKA_CFG_NUM_PARTITIONS=7 => opt/kafka/config/server.properties num.partitions=7
kafka KAFKA_CFG_LOG_DIRS=ROOT/logs KAFKA_KRAFT_CLUSTER_ID=r1a0WbGkQ5mZ3x8NcT7vHg => logs/meta.properties cluster.id=r1a0WbGkQ5mZ3x8NcT7vHg
kafka KAFKA_CFG_LOG_DIRS=ROOT/logs KAFKA_CLUSTER_ID=r1a0WbGkQ5mZ3x8NcT7vHg => logs/meta.properties cluster.id=r1a0WbGkQ5mZ3x8NcT7vHg
zookeeper ZOOKEEPER_CLIENT_PORT=7181 => conf/zoo.cfg clientPort=7181
zookeeper ZOOKEEPER_CLIENT_PORT=7181 ZOOKEEPER_TICK_TIME=777 => conf/zoo.cfg tickTime=777
zookeeper ALLOW_ANONYMOUS_LOGIN=yes ZOO_PORT_NUMBER=7181 => conf/zoo.cfg clientPort=7181
zookeeper ZOO_MY_ID=7 ZOO_SERVERS=server.7=localhost:2888:3888;2181 => data/myid 7
zookeeper ZOO_CONF_DIR=ROOT/other => other/zoo.cfg tickTime=2000
zookeeper ZOO_DATA_DIR=ROOT/other => conf/zoo.cfg dataDir=ROOT/other
zookeeper ZOO_DATA_LOG_DIR=ROOT/other => conf/zoo.cfg dataLogDir=ROOT/other
zookeeper ZOO_TICK_TIME=777 => conf/zoo.cfg tickTime=777
zookeeper ZOO_INIT_LIMIT=7 => conf/zoo.cfg initLimit=7
zookeeper ZOO_SYNC_LIMIT=7 => conf/zoo.cfg syncLimit=7
zookeeper ZOO_AUTOPURGE_SNAPRETAINCOUNT=7 => conf/zoo.cfg autopurge.snapRetainCount=7
zookeeper ZOO_AUTOPURGE_PURGEINTERVAL=7 => conf/zoo.cfg autopurge.purgeInterval=7
zookeeper ZOO_MAX_CLIENT_CNXNS=7 => conf/zoo.cfg maxClientCnxns=7
zookeeper ZOO_STANDALONE_ENABLED=false => conf/zoo.cfg standaloneEnabled=false
zookeeper ZOO_ADMINSERVER_ENABLED=false => conf/zoo.cfg admin.enableServer=false
zookeeper ZOO_4LW_COMMANDS_WHITELIST=mntr => conf/zoo.cfg 4lw.commands.whitelist=mntr
zookeeper ZOO_SERVERS=server.1=localhost:7888:7889;7181 => conf/zoo.cfg server.1=localhost:7888:7889;7181
zookeeper ZOO_CFG_EXTRA=snapCount=777 => conf/zoo.cfg snapCount=777`

// TestContainerVariables must not run in parallel, because `kalda container` changes the environment.
func TestContainerVariables(t *testing.T) {
	candidates := func() []string { return strings.Split(containerCases, "\n") }
	requireEach(t, "container.txt", candidates, func(item string) bool {
		root := t.TempDir()
		secrets := filepath.Join(root, "etc/kafka/secrets")
		check(t, os.MkdirAll(secrets, 0o755))
		check(t, os.WriteFile(filepath.Join(secrets, "file"), []byte("secret\n"), 0o600))

		arguments, effect, _ := strings.Cut(item, " => ")
		args := []string{"container", "KALDA_ROOT=" + root}
		for argument := range strings.FieldsSeq(arguments) {
			args = append(args, strings.Replace(argument, "=ROOT", "="+root, 1))
		}
		defer restoreEnvironment(os.Environ())
		os.Clearenv()
		output, code := runTool(args...)

		file, want, _ := strings.Cut(effect, " ")
		text, err := fs.ReadFile(os.DirFS(root), file)
		if code != 0 || !bytes.Contains(text, []byte(strings.Replace(want, "=ROOT", "="+root, 1))) {
			t.Logf("%s: exit code %d, output %q, file %q, %v", item, code, output, text, err)
			return false
		}
		return true
	})
}

func restoreEnvironment(entries []string) {
	os.Clearenv()
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		os.Setenv(name, value)
	}
}
