//go:build processes && linux

package drills

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func deadBroker(d *drill) {
	victim := d.startKRaft("", combined, broker)[1]
	d.inject(func() {
		d.createTopic("1:2", "min.insync.replicas=2")
		d.must(victim.Kill())
	}, health.BrokerDown, "broker 2 is down.*orders-0.*acks=all", health.BrokerUnresponsive, health.SinglePointOfFailure)
	d.runUnitBlock(victim)
	d.tool("configs", "--alter", "--topic", topic, "--add-config", "min.insync.replicas=1") // It had no margin.
}

func pausedBroker(d *drill) {
	victim := d.startKRaft("", combined, broker)[1]
	d.createTopic("2:1")
	d.inject(func() { d.must(victim.Signal(syscall.SIGSTOP)) }, health.BrokerDown, "broker 2 is down",
		health.BrokerUnresponsive)
	d.followLink(health.BrokerUnresponsive)
	d.runBlock("kill -CONT", fmt.Sprint("PID=", victim.Pid()))
}

func pausedBrokerBeforeFencing(d *drill) {
	victim := d.startKRaft("broker.session.timeout.ms=600000", combined, broker)[1]
	d.createTopic("2:1")
	d.inject(func() { d.must(victim.Signal(syscall.SIGSTOP)) }, health.BrokerUnresponsive, "broker 2 accepts connections")
	pid := fmt.Sprint("PID=", victim.Pid())
	d.wantText(d.runBlock("ps", pid), " T")
	d.runBlock("kill -CONT", pid)
}

func deadController(d *drill) {
	victim := d.startKRaft("", combined, controller, controller)[2]
	// If the victim led the quorum, there is an election first. For five seconds only its report is missing.
	d.inject(func() { d.must(victim.Kill()) }, health.ControllerDown, "controller 3 does not",
		health.QuorumLost, health.CheckIncomplete)
	d.runBlock("metadata-quorum")
	d.runUnitBlock(victim)
}

func deadOnlyController(d *drill) {
	victim := d.startKRaft("", broker, controller)[1]
	d.createTopic("1")
	d.inject(func() { d.must(victim.Kill()) }, health.QuorumLost, "no answer from controller 2")
	d.runUnitBlock(victim)
}

func deadMajority(d *drill) {
	nodes := d.startKRaft("", combined, combined, combined)
	d.createTopic("1:2:3,2:3:1")
	d.inject(func() { d.must(nodes[1].Kill(), nodes[2].Kill()) }, health.QuorumLost, "controller 2, controller 3",
		health.BrokerUnresponsive, health.BrokerDown)
	d.runUnitBlock(nodes[1])
	d.runUnitBlock(nodes[2])
}

func wrongAddress(d *drill) {
	victim, wrong := d.startKRaft("", combined, broker)[1], fmt.Sprint("127.0.0.1:", d.Port())
	d.createTopic("2")
	d.inject(func() {
		d.must(victim.Stop(syscall.SIGTERM), victim.AppendConfig("advertised.listeners=PLAINTEXT://"+wrong), victim.Start())
	}, health.AddressUnreachable, "broker 2 advertises "+wrong, health.BrokerDown)
	d.wantText(d.runBlock("list-endpoints"), strings.TrimPrefix(wrong, "127.0.0.1:"))
	d.runUnitBlock(victim, "CONFIG="+victim.ConfigFile, "ADVERTISED=PLAINTEXT://"+victim.Address())
}

func tlsSettings(ca *certtest.CA, keyStore string) string {
	return "ssl.keystore.type=PEM\nssl.keystore.location=" + keyStore +
		"\nssl.truststore.type=PEM\nssl.truststore.location=" + ca.TrustStore().Path + "\n"
}

func expiringCertificate(d *drill) {
	nodes, ca := d.configureKRaft("", broker, broker, controller), certtest.NewCA(d.T)
	keyStore := ca.Issue("node", "127.0.0.1").Path
	protocols := "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n"
	for i, store := range []string{ca.Issue("node", "127.0.0.1").Path, keyStore} {
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,SSL://127.0.0.1:%d\n", nodes[i].Address(), d.Port())
		d.must(nodes[i].AppendConfig(listeners + protocols + tlsSettings(ca, store)))
	}
	d.start(nodes...)
	d.replaceCertificate(ca, keyStore, "listener SSL on broker 2")
}

// No client can connect to the node that knows of this fault.
func controllerCertificate(d *drill) {
	ca := certtest.NewCA(d.T)
	keyStore := ca.Issue("node", "127.0.0.1").Path
	protocols := "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL\n"
	d.startKRaft(protocols+tlsSettings(ca, keyStore), broker, controller)
	d.replaceCertificate(ca, keyStore, "listener CONTROLLER on node 2")
}

func (d *drill) leakConnections(address string, count int) {
	for range count {
		conn, err := net.Dial("tcp", address)
		d.must(err)
		d.T.Cleanup(func() { conn.Close() })
	}
}

func leakedConnections(d *drill) {
	victim := d.startKRaft("max.connections=200", combined, broker)[1]
	d.inject(func() { d.leakConnections(victim.Address(), 175) }, health.ConnectionLimit, "broker 2 has .* of at most 200")
	d.runBlock("configs", "BROKER=2", "LIMIT=1000")
}

// Neither the doctor nor the remedy gets a connection to the broker.
func fullBroker(d *drill) {
	nodes := d.configureKRaft("inter.broker.listener.name=INTERNAL\n"+
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT\n",
		broker, broker, controller)
	for _, k := range nodes[:2] {
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,INTERNAL://127.0.0.1:%d\n", k.Address(), d.Port())
		d.must(k.AppendConfig(listeners + "advertised." + listeners + "max.connections=40"))
	}
	d.start(nodes...)
	d.inject(func() { d.leakConnections(nodes[1].Address(), 80) }, health.ConnectionLimit,
		"broker 2 has .* of at most 40")
	d.runBlock("configs", "BROKER=2", "LIMIT=1000")
}

func fewDescriptors(d *drill) {
	victim := d.startKRaft("", combined, broker)[1]
	d.leakConnections(victim.Address(), 430)
	d.inject(func() { d.must(d.Run(d.Work, nil, "prlimit", "--nofile=500", fmt.Sprint("--pid=", victim.Pid()))) },
		health.FileDescriptorsLow, "broker 2 uses .* of its 500")
	d.runUnitBlock(victim)
}

func minISRTooHigh(d *drill) {
	d.startKRaft("", combined)
	d.inject(func() { d.createTopic("1", "min.insync.replicas=2") }, health.MinISRTooHigh, "topic orders")
	d.runBlock("configs", "MIN_ISR=1")
}

func mixedDurability(d *drill) {
	victim := d.startKRaft("kalda.durability=sync", combined, broker)[1]
	d.inject(func() {
		text, err := os.ReadFile(victim.ConfigFile)
		d.must(err, victim.WriteConfig(strings.ReplaceAll(string(text), "kalda.durability=sync", "")))
		d.must(victim.Stop(syscall.SIGTERM), victim.Start())
	}, health.DurabilityMixed, "but not broker 2", health.BrokerDown)
	d.runUnitBlock(victim, "CONFIG="+victim.ConfigFile)
}
