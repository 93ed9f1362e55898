//go:build processes

package containers

import "fmt"

const (
	kafkaData  = "/var/lib/kafka/data"
	restricted = "--read-only --user=1234:4321 --cap-drop=ALL --security-opt=no-new-privileges"

	writeRecord = "kalda produce t hello"
	readRecord  = "kafka-console-consumer --bootstrap-server localhost:9092 --topic t --partition 0 --offset 0 --max-messages 1 --timeout-ms 60000"
	get         = "wget -q -O - http://127.0.0.1:9404"
)

func restrictedKafka(f *fixture) {
	flags := restricted + " --health-interval=1s" + f.volume(kafkaData)
	first := f.start(flags).awaitReady()
	f.expect(first.shell(get+"/health/ready"), "ready")
	first.shell(writeRecord + "; ! " + get + "/topics && ! " + get + "/metrics")
	f.expect(first.awaitHealthy(), "live")
	f.docker("stop", "--time=120", first.id)
	f.expect(first.log(), "shut down")
	f.expectNone(first.log(), "vanishes")

	f.expect(f.start(flags).awaitReady().shell(readRecord), "hello")
}

func restrictedZooKeeper(f *fixture) {
	for _, variables := range []string{"ZOO_MY_ID=1", "ZOOKEEPER_CLIENT_PORT=2181", "ALLOW_ANONYMOUS_LOGIN=yes"} {
		c := f.start(restricted + " --health-interval=1s --env=" + variables).awaitReady()
		f.expect(c.shell(get+"/health/ready; zkCli.sh create /a; zkServer.sh status"), "Mode: standalone")
		f.expect(c.awaitHealthy(), "live")
		f.expect(c.log(), "is on an anonymous volume")
	}
}

func dataOfAnotherUser(f *fixture) {
	volume := f.volume(kafkaData)
	owner := f.start("--user=1234:1234" + volume).awaitReady()
	f.docker("stop", owner.id)
	log := f.start(volume).awaitExit()
	f.expect(log, "belongs to 1234:1234")
	f.expectNone(log, "inconsistent", "damage", "estore", "truncate")
}

func vanishingData(f *fixture) {
	c := f.start("--tmpfs=/memory --env=KAFKA_LOG_DIRS=/memory/d,/tmp/d," + kafkaData + f.volume("/var/lib/kafka"))
	log := c.awaitReady().log()
	f.expect(log, "the data is kept in "+kafkaData+".kalda-1, on your volume")
	f.expect(log, "/memory/d is on a tmpfs")
	f.expect(log, "/tmp/d is on no volume")
}

// hostNetwork starts a node with the default health checks, and then one that is configured for their port.
func hostNetwork(f *fixture) {
	start := func(flags string) container {
		const listeners = " --env=KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d"
		return f.start(flags + " --network=host" + fmt.Sprintf(listeners, f.env.Port(), f.env.Port())).awaitReady()
	}
	start("")
	f.expectNone(start("--env=KAFKA_KALDA_HTTP_LISTENER=127.0.0.1:9404").log(), "continuing without")
	// Another container's server must not answer for this one.
	f.expect(f.start("--network=host", "kalda", "container", "health", "live").awaitExit(), "not live")
}

func clientIsHealthy(f *fixture) {
	f.expect(f.start("--health-interval=1s", "sleep", "600").awaitHealthy(), "nothing to check")
}
