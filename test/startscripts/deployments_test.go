//go:build processes

package startscripts

// deployment is how a public role starts a server. The role gives the command, the variables and the names of
// the files. The test fills its settings for extra flags with a demand for logins, as its user would.
//
// {home} stands for the installation, {config} for the server's configuration, and {port} for a free port.
type deployment struct {
	source       string // the repository on GitHub
	command      string
	inBackground bool
	env          []string
	files        map[string]string

	admitted string   // of a client without a login, alice and bob
	logs     []string // patterns of the files that hold the server's log
}

const (
	onlyAlice    = " -Djava.security.auth.login.config={home}/alice.jaas"
	onlyBob      = " -Djava.security.auth.login.config={home}/bob.jaas"
	requireLogin = " -Dzookeeper.sessionRequireClientSASLAuth=true"
	remoteJMX    = " -Dcom.sun.management.jmxremote.authenticate=false -Dcom.sun.management.jmxremote.ssl=false -Dcom.sun.management.jmxremote.port={port}"
)

func log4j(file string) string {
	return `log4j.rootLogger=INFO, console, file
log4j.appender.console=org.apache.log4j.ConsoleAppender
log4j.appender.console.layout=org.apache.log4j.SimpleLayout
log4j.appender.file=org.apache.log4j.RollingFileAppender
log4j.appender.file.layout=org.apache.log4j.SimpleLayout
log4j.appender.file.File=${kafka.logs.dir}/` + file
}

const logback = `<configuration>
  <appender name="file" class="ch.qos.logback.core.FileAppender">
    <file>${zookeeper.log.dir}/own.log</file><encoder><pattern>%p %m%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="file"/></root>
</configuration>`

var deployments = []deployment{
	{
		source: "sleighzy/ansible-kafka", command: "kafka-server-start.sh {config}",
		env: []string{
			"KAFKA_HEAP_OPTS=-Xmx384m", "LOG_DIR={home}/var", "JMX_PORT={port}",
			"KAFKA_OPTS=" + onlyBob, "EXTRA_ARGS=" + onlyAlice,
		},
		admitted: "alice", logs: []string{"var/server.log", "var/controller.log"},
	},
	{
		source: "voxpupuli/puppet-kafka", command: "kafka-server-start.sh -daemon {config}", inBackground: true,
		env: []string{
			"KAFKA_HEAP_OPTS=-Xmx384m" + onlyAlice, "KAFKA_JMX_OPTS=" + remoteJMX, "LOG_DIR={home}/var",
			"KAFKA_LOG4J_OPTS=-Dlog4j.configuration=file:{home}/log4j.properties", "KAFKA_OPTS=@{home}/flags",
		},
		files:    map[string]string{"log4j.properties": log4j("server.log"), "flags": onlyBob + "\n#" + onlyAlice},
		admitted: "bob", logs: []string{"var/server.log", "var/kafkaServer.out"},
	},
	{
		source: "confluentinc/cp-ansible", command: "zookeeper-server-start.sh {config}", // branch 7.9.x
		env: []string{
			"KAFKA_HEAP_OPTS=-Xmx256m" + requireLogin, "KAFKA_OPTS=-Djdk.tls.ephemeralDHKeySize=2048" + onlyAlice,
			"KAFKA_LOG4J_OPTS=-Dlog4j.configuration=file:{home}/log4j.properties", "LOG_DIR={home}/var",
		},
		files:    map[string]string{"log4j.properties": log4j("zookeeper-server.log")},
		admitted: "alice", logs: []string{"var/zookeeper-server.log"},
	},
	{
		source: "sleighzy/ansible-zookeeper", command: "zkServer.sh start {config}", inBackground: true,
		// ZooKeeper's own script does not read EXTRA_ARGS.
		env:      []string{"ZOO_LOG_DIR={home}/var", "JVMFLAGS=" + onlyBob, "EXTRA_ARGS=" + requireLogin},
		admitted: "anonymous bob", logs: []string{"var/zookeeper-*-server-*.out"},
	},
	{
		// as of commit 31a86cf
		source: "saltstack-formulas/zookeeper-formula", command: "zkServer.sh start {config}", inBackground: true,
		files: map[string]string{
			"conf/zookeeper-env.sh": "export ZOO_LOG_DIR={home}/var ZOOPIDFILE={home}/run/pid ZOO_LOG4J_PROP=INFO,ROLLINGFILE\n" +
				"export SERVER_JVMFLAGS='" + remoteJMX + onlyAlice + requireLogin + "'\n",
			"conf/logback.xml": logback, // the user's own
		},
		admitted: "alice", logs: []string{"var/own.log"},
	},
}
