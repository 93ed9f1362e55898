package tool

import (
	"slices"
	"strings"
	"testing"
)

// This file says how every command fails. TestCommands_FailAndNameTheCause runs it, and its function
// startFailureSite describes the files, the servers and the words in braces.

// attempt is a command line that must end with an exit code, and with a last line that names the cause.
type attempt struct {
	args     string
	exitCode int
	lastLine string // a regular expression
	whyNot   string // why the command cannot be in this situation; set in place of the other fields
}

func fails(args, lastLine string) attempt {
	return attempt{args: args, exitCode: 1, lastLine: lastLine}
}

func cannot(reason string) attempt { return attempt{whyNot: reason} }

// tolerates is for a thing that is absent or already so. The command succeeds, and fails with --strict.
func tolerates(args, lastLineIfStrict string) attempt {
	return attempt{args: args, lastLine: lastLineIfStrict}
}

func cannotRead(args string) attempt {
	const reason = `(no ?such ?file|not exist|n't exist|unable to read|directory|is not a \S+ file)`
	return fails(args, "(?i){unreadable}.*"+reason+"|"+reason+".*{unreadable}")
}

func (a attempt) exitsWith(code int) attempt {
	a.exitCode = code
	return a
}

// failureRow is a command, or one of its actions, in each of the four situations.
type failureRow struct {
	tool                                     string
	noServer, unreadable, misspelled, denied attempt
	more                                     []attempt
}

const (
	noAnswer = `(?i)no (server|broker) answers.*{dead}|{dead}.*connection refused|none of the bootstrap servers`
	refusal  = `(?i)authoriz|you need|it needs Read|you lack`
	noTopic  = `(?i)ordres|does not host this topic|no topics found`
	noGroup  = `(?i)biling|group id does not exist`
)

// client returns the row of a Kafka client. In job and in misspelled, {cluster} is the place of the options
// that name the cluster and the client file.
func client(tool, job string, misspelled attempt, more ...attempt) failureRow {
	with := func(cluster string) string { return strings.ReplaceAll(job, "{cluster}", cluster) }
	return failureRow{
		tool:       tool,
		noServer:   fails(with("--bootstrap-server {dead} --command-config brief.properties"), noAnswer),
		unreadable: cannotRead(with("--bootstrap-server {broker} --command-config {unreadable}")),
		misspelled: misspelled,
		denied:     fails(with("--bootstrap-server {sasl} --command-config guest.properties"), refusal),
		more:       more,
	}
}

func (r failureRow) withoutServer(a attempt) failureRow {
	r.noServer = a
	return r
}

func (r failureRow) withoutRights(a attempt) failureRow {
	r.denied = a
	return r
}

// local returns the row of a command that uses only this machine.
func local(tool string, unreadable, misspelled attempt, more ...attempt) failureRow {
	return failureRow{
		tool, cannot("it asks no server"), unreadable, misspelled,
		cannot("it needs rights only on files, and root has those"), more,
	}
}

var (
	readsNoFile = cannot("it reads no file")
	needsNoACL  = cannot("a broker answers every user that has logged in")
)

func failureTable() []failureRow {
	return slices.Concat(serverFailures(), recordFailures(), topicFailures(), groupFailures(), accessFailures(),
		clusterFailures(), inspectionFailures(), zooKeeperFailures(), testToolFailures(), otherFailures())
}

func serverFailures() []failureRow {
	stop := func(tool, nothingToStop string) failureRow {
		return failureRow{
			tool, fails("", nothingToStop), readsNoFile, fails("--node-di 1", "node-di"),
			cannot("it does not see the processes of other users"), nil,
		}
	}
	return []failureRow{
		local("server", cannotRead("{unreadable}"), fails("node.properties --overide a=b", "overide")),
		local("zookeeper", cannotRead("{unreadable}").exitsWith(2), fails("zoo.cgf", "zoo.cgf").exitsWith(2)),
		local("dev", readsNoFile, fails("--node 3", "node is not")),
		local("container", fails("kafka configure KALDA_ROOT=. KAFKA_ZOOKEEPER_PASSWORD_FILE={unreadable}",
			"PASSWORD_FILE must name a readable"), fails("kafak", "kafak")),
		{
			tool:       "kubernetes",
			noServer:   fails("before-upgrade --stateful-set a/b --replicas 1", "KUBERNETES_SERVICE_HOST"),
			unreadable: fails("kafka --check --cluster-id a --run-dir . --users missing", "missing: no such"),
			misspelled: fails("kafak", "kafak"),
			denied:     cannot("only the API server of a pod can refuse it; package kubernetes has one"),
		},
		local("init", cannotRead("new --nodes a,b,c --ca-cert {unreadable} --ca-key {unreadable}"),
			fails("new --nodse a,b,c", "nodse")),
		local("kafka-storage", cannotRead("format -t MkU3OEVBNTcwNTJENDM2Qg -c {unreadable}"),
			fails("fromat", "fromat"), cannotRead("info -c {unreadable}")),
		local("kafka-server-start", cannotRead("{unreadable}"), fails("-deamon node.properties", "deamon")),
		local("zookeeper-server-start", cannotRead("{unreadable}").exitsWith(2), fails("-deamon zoo.cfg", "deamon")),
		stop("kafka-server-stop", "No kafka server to stop"),
		stop("zookeeper-server-stop", "No zookeeper server to stop"),
	}
}

func recordFailures() []failureRow {
	const brief = " --command-property max.block.ms=500"
	return []failureRow{
		client("produce", "orders a {cluster}", fails("ordres a {cluster}"+brief, noTopic),
			fails("orders a --bootstrap-server {sasl} --command-config monitor.properties",
				"You need Write on the topic orders"),
			fails("{cluster}", "a topic is required")),
		client("consume", "orders --to-end {cluster}", fails("ordres --to-end {cluster}", noTopic)),
		{
			tool:       "schemas",
			noServer:   fails("list --schema-registry http://{dead}", noAnswer),
			unreadable: cannotRead("check s {unreadable} --schema-registry {registry}"),
			misspelled: fails("lsit --schema-registry {registry}", "lsit"),
			denied:     fails("list --schema-registry {registry}", refusal),
		},
		client("kafka-console-producer", "--topic orders {cluster}", fails("--topic ordres {cluster}"+brief, noTopic)),
		client("kafka-console-consumer", "--topic orders --from-beginning --timeout-ms {wait} {cluster}",
			fails("--topic orders --from-the-start {cluster}", "from-the-start"),
			fails("--topic orders --group new --command-property auto.offset.reset=none {cluster}", "no reset policy")),
		client("kafka-console-share-consumer", "--topic orders --timeout-ms {wait} {cluster}",
			fails("--topci orders {cluster}", "topci")),
		client("kafka-get-offsets", "--topic orders {cluster}", fails("--topic ordres {cluster}", "Could not match")).
			// To a user without rights, a broker lists no topic.
			withoutRights(fails("--topic orders -b {sasl} --command-config guest.properties", "Could not match")),
		client("kafka-delete-records", "--offset-json-file orders.json {cluster}",
			tolerates("--offset-json-file ordres.json {cluster}", noTopic),
			fails("--offset-json-file beyond.json {cluster}", "OffsetOutOfRange"),
			cannotRead("--offset-json-file {unreadable} {cluster}")),
	}
}

func topicFailures() []failureRow {
	const asMonitor = " --bootstrap-server {sasl} --command-config monitor.properties"
	hidden := func(action string) attempt { return fails(action+asMonitor, refusal) }
	return []failureRow{
		client("kafka-topics", "--create --topic new {cluster}", fails("--craete {cluster}", "craete"),
			fails("", "too few arguments")),
		client("kafka-topics", "--delete --topic orders {cluster}", fails("--delete --topic ordres {cluster}", noTopic)).
			withoutRights(hidden("--delete --topic orders")),
		client("kafka-topics", "--alter --topic orders --partitions 2 {cluster}",
			fails("--alter --topic ordres --partitions 2 {cluster}", noTopic)).
			withoutRights(hidden("--alter --topic orders --partitions 2")),
		client("kafka-configs", "--alter --topic orders --add-config retention.ms=1 {cluster}",
			fails("--alter --topic ordres --add-config retention.ms=1 {cluster}", noTopic),
			fails("--alter --topic orders --add-config retentoin.ms=1 {cluster}", "retentoin.ms"),
			cannotRead("--alter --topic orders --add-config-file {unreadable} {cluster}")),
		client("kafka-configs", "--alter --user u --add-config producer_byte_rate=1 {cluster}",
			fails("--alter --user u --add-config producer_rate=1 {cluster}", "producer_rate")),
		client("kafka-transactions", "{cluster} describe --transactional-id t",
			fails("{cluster} describe --transactional-id tpyo", "(?i)tpyo|could not be found")),
		client("kafka-transactions", "{cluster} abort --topic orders --partition 0 --start-offset 0",
			fails("{cluster} abort --topic orders --partition 0 --start-offset 7", "offset 7")),
	}
}

func groupFailures() []failureRow {
	const (
		reset     = "--reset-offsets --execute --group billing {cluster} "
		resetNew  = "--reset-offsets --execute --group new {cluster} "
		asMonitor = " --bootstrap-server {sasl} --command-config monitor.properties"
	)
	absent := func(tool, job string, more ...attempt) failureRow {
		return client(tool, job, tolerates(strings.Replace(job, "billing", "biling", 1), noGroup), more...)
	}
	return []failureRow{
		absent("kafka-consumer-groups", "--describe --group billing {cluster}"),
		absent("kafka-consumer-groups", "--delete --group billing {cluster}",
			fails("--delete --group biling --group busy {cluster}", "not empty")),
		absent("kafka-consumer-groups", "--delete-offsets --group billing --topic orders {cluster}",
			tolerates("--delete-offsets --group billing --topic ordres {cluster}", noTopic),
			fails("--delete-offsets --group busy --topic orders {cluster}", "subscribed")),
		client("kafka-consumer-groups", reset+"--topic orders --to-earliest",
			fails(reset+"--topic ordres --to-earliest", noTopic),
			fails(reset+"--topic orders --to-datetime 2027-13-01T00:00:00.000", "2027-13-01"),
			fails(reset+"--from-file other-group.csv", "other groups"),
			tolerates("--reset-offsets --execute --group biling --all-topics --to-earliest {cluster}", noGroup),
			fails("--reset-offsets --execute --group busy --topic orders --to-earliest {cluster}", "'busy' is inactive"),
			cannotRead(reset+"--from-file {unreadable}")),
		absent("kafka-share-groups", "--describe --group billing {cluster}"),
		absent("kafka-share-groups", "--delete --group billing {cluster}"),
		absent("kafka-share-groups", "--delete-offsets --group billing --topic orders {cluster}"),
		client("kafka-share-groups", resetNew+"--topic orders --to-earliest",
			fails(resetNew+"--topic ordres --to-earliest", noTopic), cannotRead(resetNew+"--from-file {unreadable}")),
		client("kafka-streams-groups", "--describe --group billing {cluster}",
			fails("--describe --group biling {cluster}", noGroup)),
		absent("kafka-streams-groups", "--delete --group billing {cluster}"),
		absent("kafka-streams-groups", "--delete-offsets --group billing --input-topic orders {cluster}"),
		client("kafka-streams-groups", resetNew+"--input-topic orders --to-earliest",
			fails(resetNew+"--input-topic ordres --to-earliest", noTopic),
			fails(resetNew+"--input-topic orders --to-earliest", "not part of the group")),
		client("kafka-streams-application-reset", "--application-id billing --input-topics orders {cluster}",
			fails("--application-id new --input-topics ordres {cluster}", noTopic)),
		client("lag", "billing {cluster}", fails("biling {cluster}", noGroup)).
			withoutRights(fails("billing"+asMonitor, "may not")),
		client("kafka-groups", "--list {cluster}", fails("--lsit {cluster}", "lsit")).
			withoutRights(cannot("a broker lists only the groups that the user may describe")),
	}
}

func accessFailures() []failureRow {
	const (
		migration = "--zookeeper.acl unsecure --zookeeper.connection.timeout {wait} --zookeeper.connect "
		token     = "--expire --expiry-time-period -1 --hmac AAAA "
	)
	return []failureRow{
		client("users", "create shop {cluster}", fails("delete shpo {cluster}", "shpo"),
			fails("craete shop {cluster}", "craete")),
		client("apply", "topics.yaml --execute {cluster}", fails("topcis.yaml {cluster}", "topcis")),
		client("export", "{cluster}", fails("--only topcis {cluster}", "topcis")),
		client("kafka-acls", "--add --allow-principal User:u --topic orders {cluster}",
			fails("--add --allow-principal User:u --operation Raed --topic orders {cluster}", "only supports operations")),
		client("kafka-acls", "--remove --force --topic orders {cluster}",
			fails("--remove --force --topci orders {cluster}", "topci")),
		client("kafka-delegation-tokens", "--create --max-life-time-period -1 --owner-principal User:u {cluster}",
			fails(token+"--bootstrap-server {sasl} --command-config guest.properties", "(?i)not found")),
		{
			tool:       "zookeeper-security-migration",
			noServer:   fails(migration+"{dead}", "{dead}"),
			unreadable: cannotRead(migration + "{zookeeperWithLogin} --zk-tls-config-file {unreadable}"),
			misspelled: fails(migration+"{zookeeperWithLogin}/kafak --enable.path.check", "NoNode|missing"),
			denied:     fails(migration+"{zookeeperWithLogin}/zookeeper/config", "NoAuth"),
		},
	}
}

func clusterFailures() []failureRow {
	const mirror = "--once --timeout {seconds} --source {broker} "
	const plan = "--execute {cluster} --reassignment-json-file "
	return []failureRow{
		client("balance", "--execute {cluster}", fails("--exectue {cluster}", "exectue")),
		client("can-stop", "1 {cluster}", fails("7 {cluster}", "no node 7")),
		client("decommission", "1 {cluster}", fails("l {cluster}", `"l" is not`)),
		client("mirror", mirror+"--topics orders {cluster}", fails("promtoe {cluster}", "promtoe")),
		client("kafka-cluster", "unregister --id 7 {cluster}", fails("unregister --id 7 {cluster}", "ID 7 is not")),
		client("backup", "--timeout {seconds} --to file://{site}/new-backups {cluster}",
			fails("--to file://{site}/new-backups --topics ordres {cluster}", "(?i)ordres|no topic"),
			tolerates("--to ./partial-backups --topics orders,ordres {cluster}", noTopic)),
		client("restore", "--timeout {seconds} --from file://{site}/backups --prefix new- {cluster}",
			fails("--from file://{site}/bakcups {cluster}", "bakcups"),
			fails("--from file://{site}/backups --prefix some- --topics orders,ordres {cluster}", noTopic)),
		client("kafka-metadata-quorum", "{cluster} describe --status", fails("{cluster} describee", "describee")),
		client("kafka-metadata-quorum", "{cluster} remove-controller -i 7 -d AAAAAAAAAAAAAAAAAAAAAQ",
			fails("{cluster} remove-controller -i 7 -d tpyo", "tpyo")),
		client("kafka-reassign-partitions", plan+"orders-plan.json", fails(plan+"ordres-plan.json", noTopic),
			cannotRead(plan+"{unreadable}")),
		client("kafka-leader-election", "--election-type preferred --topic orders --partition 0 {cluster}",
			fails("--election-type preferred --topic ordres --partition 0 {cluster}", noTopic),
			cannotRead("--election-type preferred --path-to-json-file {unreadable} {cluster}")),
		{
			tool:       "kafka-preferred-replica-election",
			noServer:   fails("--bootstrap-server {dead} --admin.config brief.properties", noAnswer),
			unreadable: cannotRead("--bootstrap-server {broker} --path-to-json-file {unreadable}"),
			misspelled: fails("--bootstrap-server {broker} --path-to-json-file ordres.json", noTopic),
			denied:     fails("--bootstrap-server {sasl} --admin.config guest.properties", refusal),
		},
		client("kafka-log-dirs", "--describe {cluster}", fails("--describe --broker-list 7 {cluster}", "do not exist.* 7")),
		client("kafka-features", "{cluster} upgrade --feature share.version=1",
			fails("{cluster} upgrade --feature shaer.version=1", "shaer.version")),
		client("kafka-client-metrics", "--alter --name m --interval 1000 {cluster}",
			fails("--alter --name m --match client_di=a {cluster}", "client_di")),
		{
			tool:       "migrate",
			noServer:   fails("--dry-run no-zookeeper.properties", "{dead}"),
			unreadable: cannotRead("--dry-run {unreadable}"),
			misspelled: fails("--to krfat no-zookeeper.properties", "krfat"),
			denied:     fails("--dry-run locked.properties", "NoAuth"),
		},
	}
}

func inspectionFailures() []failureRow {
	doctor := client("doctor", "{cluster}", fails("--deeep {cluster}", "deeep").exitsWith(2),
		fails("--bootstrap-server {dead},{dead}", noAnswer).exitsWith(2),
		fails("--zookeeper {dead}", noAnswer).exitsWith(2))
	doctor.noServer.exitCode, doctor.unreadable.exitCode = 2, 2
	// It changes nothing, and monitoring scripts run it with few rights.
	doctor.denied = tolerates("--bootstrap-server {sasl} --command-config guest.properties", refusal)
	return []failureRow{
		doctor,
		client("clients", "{cluster}", fails("--sort bytse {cluster}", "--sort must be")),
		local("kafka-dump-log", cannotRead("--files {unreadable}"), fails("--files 0.lgo", "0.lgo"),
			fails("--files node.properties", "no segment")),
		local("kafka-metadata-shell", cannotRead("--snapshot {unreadable} ls"),
			fails("--snapshot {metadata} cta /image", "cta")),
		client("kafka-replica-verification", "--once {cluster}", fails("--once --topics-include ordres {cluster}", noTopic)).
			withoutRights(fails("--once --bootstrap-server {sasl} --command-config monitor.properties", refusal)),
		client("kafka-broker-api-versions", "{cluster}", fails("--jsno {cluster}", "jsno")).withoutRights(needsNoACL),
		local("recover-quorum", cannotRead("--dry-run {unreadable}"), fails("--dry-rnu node.properties", "dry-rnu")),
	}
}

func zooKeeperFailures() []failureRow {
	shell := func(tool, server string) failureRow {
		return failureRow{
			tool:       tool,
			noServer:   fails(server+"{dead} create /a", "ConnectionLoss"),
			unreadable: cannotRead(server + "{zookeeper} -client-configuration {unreadable} ls /").exitsWith(2),
			misspelled: fails(server+"{zookeeper} set /tpyo a", "does not exist: /tpyo"),
			denied:     fails(server+"{zookeeper} create /locked/a", "Insufficient permission"),
			more: []attempt{
				fails(server+"{zookeeper} deleteall /read-only", "NoAuth"),
				fails(server+"{zookeeper} setAcl -R /read-only world:anyone:cdrwa", "NoAuth"),
				fails(server+"{zookeeper} setquota -n 0 /read-only", "greater than zero"),
			},
		}
	}
	return []failureRow{
		shell("zkCli", "-server "),
		shell("zookeeper-shell", ""),
		{
			tool:       "zkServer",
			noServer:   fails("status ./zoo.cfg", "probably not running"),
			unreadable: cannotRead("start ./{unreadable}"),
			misspelled: fails("startt ./zoo.cfg", "startt"),
			denied:     cannot("a server answers srvr without a login"),
		},
		local("zkCleanup", fails("missing -n 3", "missing"), fails(". -m 3", "-n")),
		local("zkSnapShotToolkit", cannotRead("{unreadable}").exitsWith(2),
			fails("snapshto.0", "snapshto.0").exitsWith(2)),
		local("zkTxnLogToolkit", cannotRead("{unreadable}"), fails("lgo.1", "lgo.1")),
	}
}

func testToolFailures() []failureRow {
	const (
		produce = "--num-records 1 --record-size 1 --throughput -1 {cluster} "
		consume = "--num-records 1 --timeout {wait} {cluster} "
		latency = "--num-records 1 --producer-acks 1 --record-size 1 {cluster} "
	)
	waits := cannot("it waits for a server until it is stopped, because system tests stop the brokers")
	tooFew := tolerates("--num-records 1 --timeout 500 --topic ordres {cluster}", "fewer than 1 records")
	return []failureRow{
		client("kafka-producer-perf-test", produce+"--topic orders",
			fails(produce+"--topic ordres --command-property max.block.ms=500", noTopic),
			cannotRead("--num-records 1 --throughput -1 --topic orders --payload-file {unreadable} {cluster}")),
		client("kafka-consumer-perf-test", consume+"--topic orders", tooFew),
		client("kafka-share-consumer-perf-test", consume+"--topic orders", tooFew),
		client("kafka-e2e-latency", latency+"--topic orders", fails(latency+"--topci orders", "topci")),
		client("kafka-verifiable-producer", "--topic orders --max-messages 1 {cluster}",
			fails("--topic ordres --max-messages 1 --bootstrap-server {broker} --command-config brief.properties", noTopic)),
		client("kafka-verifiable-consumer", "--topic orders --group-id g {cluster}",
			fails("--topci orders --group-id g {cluster}", "topci")).withoutServer(waits),
		client("kafka-verifiable-share-consumer", "--topic orders --group-id g {cluster}",
			fails("--topci orders --group-id g {cluster}", "topci")).withoutServer(waits),
	}
}

func otherFailures() []failureRow {
	return []failureRow{
		client("kafka-run-class", "org.apache.kafka.tools.TopicCommand --create --topic new {cluster}",
			fails("org.apache.kafka.tools.TopicComand", "TopicComand"),
			fails("org.apache.zookeeper.client.FourLetterWordMain 127.0.0.1 {deadPort} srvr", noAnswer),
			fails("org.apache.zookeeper.ZooKeeperMain -server {zookeeper} set /tpyo a", "does not exist: /tpyo")),
		local("profile", cannotRead("save p {unreadable}"), fails("use tpyo", "tpyo")),
		local("completion", readsNoFile, fails("bsah", "bsah")),
		local("version", readsNoFile, cannot("it takes no name, and scripts may pass it any argument")),
		local("help", readsNoFile, fails("topicz", "topicz")),
	}
}

func (r failureRow) situations() map[string]attempt {
	return map[string]attempt{
		"no server": r.noServer, "unreadable": r.unreadable, "misspelled": r.misspelled, "denied": r.denied,
	}
}

func TestFailureTable_HasEveryCommand(t *testing.T) {
	table := failureTable()
	for _, tool := range Tools() {
		if !slices.ContainsFunc(table, func(r failureRow) bool { return r.tool == tool.Name }) {
			t.Errorf("failureTable has no row for %s", tool.Name)
		}
	}
	for _, row := range table {
		for situation, a := range row.situations() {
			if (a.lastLine == "") == (a.whyNot == "") {
				t.Errorf("%s, %s: give either an attempt or the reason why there is none", row.tool, situation)
			}
		}
	}
}
