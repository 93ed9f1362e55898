package container

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/internal/tool/container/scratch"
)

const bitnamiZooKeeperConfig = "/opt/bitnami/zookeeper/conf"

// loginFlagsVariable receives the JVM flags that require logins. JVMFLAGS is not used, because a mounted
// java.env may replace it.
const loginFlagsVariable = "_JAVA_OPTIONS"

// bitnamiZooKeeperKeys maps the variables of Bitnami's image to keys of zoo.cfg. fallback is the value if the
// variable is not set, or if the row has no variable. If condition is not empty, it names a boolean variable,
// and the row applies only if that variable is yes.
var bitnamiZooKeeperKeys = []struct{ variable, key, fallback, condition string }{
	{"ZOO_PORT_NUMBER", "clientPort", "2181", ""},
	{"ZOO_TICK_TIME", "tickTime", "2000", ""},
	{"ZOO_INIT_LIMIT", "initLimit", "10", ""},
	{"ZOO_SYNC_LIMIT", "syncLimit", "5", ""},
	{"ZOO_MAX_CNXNS", "maxCnxns", "", ""},
	{"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns", "", ""},
	{"ZOO_MAX_SESSION_TIMEOUT", "maxSessionTimeout", "40000", ""},
	{"ZOO_PRE_ALLOC_SIZE", "preAllocSize", "", ""},
	{"ZOO_SNAPCOUNT", "snapCount", "", ""},
	{"ZOO_AUTOPURGE_INTERVAL", "autopurge.purgeInterval", "", ""},
	{"ZOO_AUTOPURGE_RETAIN_COUNT", "autopurge.snapRetainCount", "", ""},
	{"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist", "srvr, mntr", ""},
	{"ZOO_PEER_TYPE", "peerType", "", ""},
	{"ZOO_ADMIN_SERVER_ADDRESS", "admin.serverAddress", "127.0.0.1", "ZOO_ENABLE_ADMIN_SERVER"},
	{"ZOO_ADMIN_SERVER_PORT_NUMBER", "admin.serverPort", "", "ZOO_ENABLE_ADMIN_SERVER"},
	{"", "reconfigEnabled", "true", "ZOO_RECONFIG_ENABLED"},
	{"", "quorumListenOnAllIPs", "true", "ZOO_LISTEN_ALLIPS_ENABLED"},
	{
		"", "metricsProvider.className", "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
		"ZOO_ENABLE_PROMETHEUS_METRICS",
	},
	{"ZOO_PROMETHEUS_METRICS_PORT_NUMBER", "metricsProvider.httpPort", "7000", "ZOO_ENABLE_PROMETHEUS_METRICS"},

	{"ZOO_TLS_PORT_NUMBER", "secureClientPort", "3181", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_AUTH", "ssl.clientAuth", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_KEYSTORE_FILE", "ssl.keyStore.location", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_KEYSTORE_TYPE", "ssl.keyStore.type", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_KEYSTORE_PASSWORD", "ssl.keyStore.password", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_TRUSTSTORE_FILE", "ssl.trustStore.location", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_TRUSTSTORE_TYPE", "ssl.trustStore.type", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"ZOO_TLS_CLIENT_TRUSTSTORE_PASSWORD", "ssl.trustStore.password", "", "ZOO_TLS_CLIENT_ENABLE"},
	{"", "sslQuorum", "true", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_CLIENT_AUTH", "ssl.quorum.clientAuth", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_KEYSTORE_FILE", "ssl.quorum.keyStore.location", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_KEYSTORE_TYPE", "ssl.quorum.keyStore.type", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_KEYSTORE_PASSWORD", "ssl.quorum.keyStore.password", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_TRUSTSTORE_FILE", "ssl.quorum.trustStore.location", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_TRUSTSTORE_TYPE", "ssl.quorum.trustStore.type", "", "ZOO_TLS_QUORUM_ENABLE"},
	{"ZOO_TLS_QUORUM_TRUSTSTORE_PASSWORD", "ssl.quorum.trustStore.password", "", "ZOO_TLS_QUORUM_ENABLE"},

	{"", "quorum.auth.enableSasl", "true", "ZOO_ENABLE_QUORUM_AUTH"},
	{"", "quorum.auth.learnerRequireSasl", "true", "ZOO_ENABLE_QUORUM_AUTH"},
	{"", "quorum.auth.serverRequireSasl", "true", "ZOO_ENABLE_QUORUM_AUTH"},
}

// bitnamiZooKeeperVariables returns all variables of Bitnami's image. Each may also end in _FILE.
func bitnamiZooKeeperVariables() []string {
	names := []string{
		"ALLOW_ANONYMOUS_LOGIN", "ALLOW_EMPTY_PASSWORD", "ZOO_SERVER_ID", "ZOO_SERVERS", "ZOO_DATA_DIR",
		"ZOO_DATA_LOG_DIR", "ZOO_SERVER_USERS", "ZOO_SERVER_PASSWORDS", "ZOO_CLIENT_USER", "ZOO_CLIENT_PASSWORD",
		"ZOO_QUORUM_SERVER_USERS", "ZOO_QUORUM_SERVER_PASSWORDS", "ZOO_QUORUM_LEARNER_USER",
		"ZOO_QUORUM_LEARNER_PASSWORD", "ZOO_HEAP_SIZE", "ZOO_LOG_LEVEL", "ZOO_HC_TIMEOUT", "ZOO_FIPS_MODE",
		"ZOO_ENABLE_AUTH",
	}
	for _, row := range bitnamiZooKeeperKeys {
		names = append(names, row.variable, row.condition)
	}
	slices.Sort(names)
	return slices.Compact(names)[1:] // without the empty name
}

// givenBitnamiZooVariables returns the variables that are set and that only Bitnami's image knows.
func (e *environment) givenBitnamiZooVariables() (names []string) {
	shared := append(e.vars.ZooKeeperNames(), "ZOO_CFG_EXTRA")
	for _, name := range bitnamiZooKeeperVariables() {
		names = append(names, e.givenVariables(name, name+"_FILE")...)
	}
	return slices.DeleteFunc(append(names, e.vars.SettingNames("ZOO_CFG_")...), func(name string) bool {
		return slices.Contains(shared, name)
	})
}

func (e *environment) isBitnamiZooKeeper() bool {
	apacheStyle := strings.Contains(e.vars["ZOO_SERVERS"], "server.") || e.vars["ZOO_CFG_EXTRA"] != ""
	return len(e.givenBitnamiZooVariables()) > 0 && !apacheStyle || e.hasBitnamiZooKeeperFiles()
}

// hasBitnamiZooKeeperFiles reports whether Bitnami's configuration folder has a zoo.cfg, or a script that
// sets JVM flags.
func (e *environment) hasBitnamiZooKeeperFiles() bool {
	return slices.ContainsFunc([]string{"zoo.cfg", "java.env", "zookeeper-env.sh"}, func(name string) bool {
		return exists(filepath.Join(e.imagePath(bitnamiZooKeeperConfig), name))
	})
}

// planBitnamiZooKeeper follows the rules of the image bitnami/zookeeper.
func (e *environment) planBitnamiZooKeeper(plan *zooKeeperPlan) error {
	plan.usedVariables = append(bitnamiZooKeeperVariables(), e.vars.SettingNames("ZOO_CFG_")...)
	if err := e.readFileVariables(append(bitnamiZooKeeperVariables(), "JVMFLAGS")); err != nil {
		return err
	}
	data, log, err := e.zooKeeperDirs(bitnamiZooKeeperData)
	if err != nil {
		return err
	}
	if e.hasBitnamiZooKeeperFiles() {
		plan.configDir = e.imagePath(bitnamiZooKeeperConfig)
		e.linkZooKeeperConfig(plan.configDir)
	}
	plan.configText, plan.dataDir, plan.idVariable = zooKeeperHeader, data, "ZOO_SERVER_ID"
	plan.set("dataDir", textfile.Escape(data), "ZOO_DATA_DIR")
	plan.set("dataLogDir", textfile.Escape(log), "ZOO_DATA_LOG_DIR")
	for _, row := range bitnamiZooKeeperKeys {
		switch on, err := e.isYes(row.condition); {
		case err != nil:
			return err
		case on || row.condition == "":
			plan.set(row.key, cmp.Or(e.vars[row.variable], row.fallback), cmp.Or(row.variable, row.condition))
		}
	}
	admin, _ := e.isYes("ZOO_ENABLE_ADMIN_SERVER") // The loop above has reported an invalid value.
	plan.set("admin.enableServer", strconv.FormatBool(admin), "ZOO_ENABLE_ADMIN_SERVER")
	if servers := splitList(e.vars["ZOO_SERVERS"]); len(servers) > 1 { // One server runs standalone.
		for i, server := range servers {
			address, id, _ := strings.Cut(server, "::")
			plan.set("server."+cmp.Or(id, strconv.Itoa(i+1)), address, "ZOO_SERVERS")
		}
	}
	for _, name := range e.vars.SettingNames("ZOO_CFG_") {
		plan.set(strings.ReplaceAll(strings.TrimPrefix(name, "ZOO_CFG_"), "_", "."), e.vars[name], name)
	}
	return cmp.Or(e.requireClientLogins(), e.planBitnamiZooKeeperLogins())
}

// linkZooKeeperConfig lets a health check with `zkServer.sh status` find the zoo.cfg in dir. The server does
// not need the link, so a failure is ignored.
func (e *environment) linkZooKeeperConfig(dir string) {
	target := filepath.Join(dir, "zoo.cfg")
	if !exists(target) && !scratch.IsWritable(dir) {
		return // The file is generated in the scratch folder, where the check looks too.
	}
	if link, err := e.placeFor(e.imagePath(zooKeeperConfigDir + "/zoo.cfg")); err == nil {
		_ = os.Symlink(target, link)
	}
}

// requireClientLogins implements ZOO_ENABLE_AUTH. Bitnami's image keeps unauthenticated clients out by
// setting ACLs on a new tree, even if a zoo.cfg is mounted. Kalda's image requires a SASL login instead,
// which protects at least as much. It uses JVM flags for that, because they take effect with a mounted
// zoo.cfg too.
func (e *environment) requireClientLogins() error {
	if on, err := e.isYes("ZOO_ENABLE_AUTH"); !on {
		return err
	}
	return e.addJVMFlags(loginFlagsVariable, "-Dzookeeper.sessionRequireClientSASLAuth=true",
		"-Dzookeeper.authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
}

// planBitnamiZooKeeperLogins writes the JAAS file, with two sections for client logins and two for logins
// between servers. In the table, server and client are the names of the sections that accept and that make
// logins. users and own are the prefixes of the variables for the accepted accounts and for the account that
// logs in.
func (e *environment) planBitnamiZooKeeperLogins() error {
	var text strings.Builder
	for _, s := range []struct{ condition, server, users, client, own string }{
		{"ZOO_ENABLE_AUTH", "Server", "ZOO_SERVER_", "Client", "ZOO_CLIENT_"},
		{"ZOO_ENABLE_QUORUM_AUTH", "QuorumServer", "ZOO_QUORUM_SERVER_", "QuorumLearner", "ZOO_QUORUM_LEARNER_"},
	} {
		if on, _ := e.isYes(s.condition); !on {
			e.warnIgnored(e.givenVariables(s.users+"PASSWORDS"), s.condition+" is not yes")
			continue
		}
		users, err := e.parseAccounts(s.users+"USERS", s.users+"PASSWORDS")
		if err != nil {
			return fmt.Errorf("because %s is on, %w", s.condition, err)
		}
		own := account{e.vars[s.own+"USER"], e.vars[s.own+"PASSWORD"]}
		fmt.Fprintf(&text, "%s { %s };\n", s.server, jaasEntry(zkauth.DigestLoginModule, account{}, users))
		fmt.Fprintf(&text, "%s { %s };\n", s.client, jaasEntry(zkauth.DigestLoginModule, own, nil))
	}
	if err := e.checkAnonymousLogin(); err != nil || text.Len() == 0 {
		return err
	}
	file, err := e.generate(e.imagePath(zooKeeperConfigDir+"/zoo_jaas.conf"), text.String())
	if err != nil {
		return err
	}
	return e.useJAASFile(loginFlagsVariable, file)
}

// checkAnonymousLogin refuses a server without authentication if the variables forbid anonymous logins, or
// set passwords that would have no effect.
func (e *environment) checkAnonymousLogin() error {
	variable := "ALLOW_ANONYMOUS_LOGIN"
	if e.vars[variable] == "" && e.vars["ALLOW_EMPTY_PASSWORD"] != "" {
		variable = "ALLOW_EMPTY_PASSWORD" // its name in newer images
	}
	allowed, err := e.isYes(variable)
	switch auth, _ := e.isYes("ZOO_ENABLE_AUTH"); {
	case auth || allowed || err != nil:
		return err
	case e.vars[variable] != "" || e.vars["ZOO_SERVER_PASSWORDS"] != "":
		return errors.New("clients could connect without logging in: set ZOO_ENABLE_AUTH=yes, or " + variable + "=yes")
	}
	return nil
}
