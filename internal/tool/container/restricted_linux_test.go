//go:build long

package container_test

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/transport/porttest"
)

// readOnlyService begins a container whose configuration folders cannot be written. They are dangling links,
// which stop even root. The suite containers uses read-only mounts and other users.
func readOnlyService(t *testing.T, writable string) *compose {
	c := newCompose(t)
	c.run("service")
	c.run("file " + writable + "/exists")
	for _, dir := range []string{"/opt/kafka/config", "/opt/bitnami/kafka/config", "/conf"} {
		must(t, os.RemoveAll(c.root+dir))
		must(t, os.Symlink("missing", c.root+dir))
	}
	return c
}

func (c *compose) runAll(script string) {
	for line := range strings.Lines(strings.TrimSpace(script)) {
		c.run(c.expand(strings.TrimSpace(line)))
	}
}

const singleNode = "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:{9092},CONTROLLER://127.0.0.1:{9093}\n"

func TestReadOnlyRoot_Kafka(t *testing.T) {
	readOnlyService(t, "/dev/shm").runAll(singleNode + `TMPDIR=/dev/null
		up-with /etc/confluent/docker/run Kafka Server started
		runs exit:0 opt/kafka/bin/kalda container health live`)
	readOnlyService(t, "/elsewhere").runAll("stops mount a tmpfs or an emptyDir at /tmp")
}

func TestReadOnlyRoot_BitnamiFiles(t *testing.T) {
	readOnlyService(t, "/tmp").runAll(`
		file /bitnami/kafka/config/certs/kafka.keystore.key <key>
		file /bitnami/kafka/config/certs/kafka.keystore.pem <cert>
		file /bitnami/kafka/config/own.pem <ca>
		KAFKA_TLS_TYPE=PEM
		KAFKA_CFG_SSL_TRUSTSTORE_LOCATION={/}opt/bitnami/kafka/config/own.pem
		KAFKA_CFG_LISTENERS=PLAINTEXT://127.0.0.1:{9092},CONTROLLER://127.0.0.1:{9093},SSL://127.0.0.1:{9094}
		KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL
		up Kafka Server started
		JMX_PORT=5555
		KAFKA_CFG_LOG_DIR={/}bitnami/kafka/data
		KAFKA_CFG_LOGS_DIR=/logs
		stops metrics.jmx.enabled`)
}

func TestReadOnlyRoot_BitnamiZooKeeperWithoutQuorum(t *testing.T) {
	readOnlyService(t, "/tmp").runAll(`
		ZOOCFGDIR={/}conf
		ZOO_SERVER_ID=1
		ZOO_PORT_NUMBER={2181}
		ZOO_SERVERS=127.0.0.1:{1}:{2},127.0.0.1:{3}:{4},127.0.0.1:{5}:{6}
		ZOO_ENABLE_AUTH=yes
		ZOO_SERVER_USERS=a
		ZOO_SERVER_PASSWORDS=b
		runs exit:1 opt/bitnami/scripts/zookeeper/healthcheck.sh
		runs exit:1 wait-for-port --host=127.0.0.1 --timeout=0 {2181}
		up ZooKeeper server started
		runs exit:0 wait-for-port --host=127.0.0.1 --state=inuse {2181}
		runs exit:0 opt/bitnami/scripts/zookeeper/healthcheck.sh
		runs quorum opt/kafka/bin/kalda container health ready
		runs quorum opt/kafka/bin/zkServer.sh status`)
}

func TestReadOnlyRoot_ZooKeeperKeepsAReconfiguration(t *testing.T) {
	c := readOnlyService(t, "/dev/shm")
	c.runAll(`TMPDIR=/dev/null
		ZOO_STANDALONE_ENABLED=false
		ZOO_ADMINSERVER_ENABLED=false
		ZOO_CFG_EXTRA=reconfigEnabled=true skipACL=yes`)
	zkCli := c.expand("zkCli.sh -waitforconnection -server 127.0.0.1:{2181} ")
	stop := func(syscall.Signal) error { return nil }
	restartWith := func(servers string) {
		_ = stop(syscall.SIGKILL)
		must(t, os.RemoveAll(c.root+"/dev/shm")) // Each start of a container gets an empty one.
		must(t, os.Mkdir(c.root+"/dev/shm", 0o755))
		stop = c.start(append(c.env, c.expand("ZOO_SERVERS="+servers)), entryPoint)
		c.awaitLog("ZooKeeper server started")
	}
	const servers = "server.1=127.0.0.1:{1}:{2};127.0.0.1:{2181}"
	restartWith(servers)
	c.runTool("Created", zkCli+"create /before")
	if _, err := os.Stat(c.root + "/data/version-2/kalda.members"); err == nil {
		t.Error("without a reconfiguration, the next start would not use this server's own lines")
	}

	c.runTool("server.2=", zkCli+c.expand("reconfig -add server.2=127.0.0.1:{3}:{4}:observer;127.0.0.1:{5}"))
	c.runTool("Created", zkCli+"create /after") // The membership is on the disk before a later write is.
	restartWith(servers)
	c.runTool("server.2=", zkCli+"config")
	_, err := os.Stat(c.root + "/data/version-2/kalda.members")
	must(t, err)

	restartWith(servers + " server.3=127.0.0.1:{6}:{7}:observer;127.0.0.1:{8}")
	c.runTool("server.3=", zkCli+"config")
}

func TestBitnamiChart_StaticQuorum(t *testing.T) {
	newCompose(t).runAll("service\n" + singleNode + `KAFKA_INITIAL_CONTROLLERS=1@127.0.0.1:{9093}:4L6g3nShT-eMCtK--X86sw
		up Kafka Server started`)
}

func TestHealthListener_ServesNothingElse(t *testing.T) {
	addr := porttest.Addr(t)
	newCompose(t).runAll("service\n" + singleNode + "KALDA_HEALTH_LISTENER=" + addr + "\nup Kafka Server started")
	for route, want := range map[string]int{"/health/live": 200, "/metrics": 404, "/topics": 404} {
		response, err := http.Get("http://" + addr + route)
		must(t, err)
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("GET %s = %s %s; want status %d", route, response.Status, body, want)
		}
	}
}

func TestHealthListener_PortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	newCompose(t).runAll("service\n" + singleNode + "KALDA_HEALTH_LISTENER=" + taken.Addr().String() + `
		up Kafka Server started
		runs exit:0 opt/kafka/bin/kalda container health live`)
}

func TestBitnamiLibraryAndKeytool(t *testing.T) {
	newCompose(t).runAll(`
		service
		file /pair.pem <key><cert>
		file /cert.pem <cert>
		file /ca.pem <ca>
		runs exit:0 keytool -importkeystore -srckeystore pair.pem -srcstorepass - -destkeystore k.jks -deststorepass secret
		runs exit:1 keytool -importkeystore -srckeystore pair.pem -srcstorepass - -destkeystore k.jks -deststorepass other
		runs exit:0 keytool -keystore t.jks -import -file ca.pem -storepass secret -noprompt
		runs exit:0 keytool -keystore t.jks -import -file ca.pem -storepass secret
		runs mykey keytool -keystore t.jks -import -file cert.pem -storepass secret
		runs exit:0 keytool -keystore t.jks -import -file cert.pem -storepass secret -alias second
		runs usePasswordFiles keytool -keystore t.jks -import -file ca.pem -storepass ''
		runs -genkeypair keytool -genkeypair
		file /opt/bitnami/kafka/config/server.properties ssl.keystore.password=old\nssl.keystore.location=HERE/k.jks
		file /init . opt/bitnami/scripts/libkafka.sh\nreplace_in_file $KAFKA_CONF_FILE 'HER+E' $PWD\nretry_while 'kafka_server_conf_set ssl.keystore.password secret'
		runs exit:0 KAFKA_CONF_FILE=opt/bitnami/kafka/config/server.properties bash -e ./init
		runs exit:1 bash -c '. opt/bitnami/scripts/libos.sh; retry_while false 2 0'
		KAFKA_CFG_SSL_TRUSTSTORE_LOCATION={/}t.jks
		KAFKA_CFG_SSL_TRUSTSTORE_PASSWORD=secret
		KAFKA_CFG_LISTENERS=PLAINTEXT://127.0.0.1:{9092},CONTROLLER://127.0.0.1:{9093},SSL://127.0.0.1:{9094}
		KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL
		KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS=0
		up Kafka Server started
		serves {9094} security.protocol=SSL; ssl.truststore.location=t.jks; ssl.keystore.location=k.jks; ssl.keystore.password=secret`)
}
