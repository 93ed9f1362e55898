//go:build processes && linux

package drills

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

// parallelDrills exceeds the number of cores, because drills mostly wait.
const parallelDrills = 12

// The longest come first.
var drills = []struct {
	name  string
	short bool
	run   func(*drill)
}{
	{"healthy-under-load", true, healthyUnderLoad},
	{"rebalance-loop", false, rebalanceLoop},
	{"open-transaction", true, openTransaction},
	{"stuck-move", true, stuckMove},
	{"dead-mirror", false, deadMirror},
	{"dead-mirror-source", false, deadMirrorSource},
	{"stalled-disk", false, stalledDisk},
	{"slow-disk", true, slowDisk},
	{"store-outage", true, storeOutage},
	{"paused-broker", true, pausedBroker},
	{"paused-broker-before-fencing", false, pausedBrokerBeforeFencing},
	{"dead-broker", true, deadBroker},
	{"dead-controller", false, deadController},
	{"dead-controllers", true, deadControllers},
	{"dead-majority", false, deadMajority},
	{"wrong-address", true, wrongAddress},
	{"leftover-throttle", false, leftoverThrottle},
	{"full-disk", true, fullDisk},
	{"low-disk-space", false, lowDiskSpace},
	{"failed-disk", false, failedDisk},
	{"damage", true, damage},
	{"expiring-certificate", true, expiringCertificate},
	{"controller-certificate", false, controllerCertificate},
	{"leaked-connections", false, leakedConnections},
	{"full-broker", false, fullBroker},
	{"few-descriptors", false, fewDescriptors},
	{"min-isr-too-high", false, minISRTooHigh},
	{"mixed-durability", false, mixedDurability},
	{"different-retention", false, differentRetention},
	{"no-spare-replica", false, noSpareReplica},
	{"broken-file", true, brokenFile},
	{"old-client", false, oldClient},
	{"zkmode-dead-broker", false, zkModeDeadBroker},
	{"zkmode-dead-zookeeper", true, zkModeDeadZooKeeper},
	{"zk-dead-server", true, zkDeadServer},
	{"zk-paused-server", false, zkPausedServer},
	{"zk-dead-majority", false, zkDeadMajority},
	{"zk-slow-disk", false, zkSlowDisk},
	{"zk-low-disk-space", false, zkLowDiskSpace},
	{"zk-expiring-certificate", false, zkExpiringCertificate},
}

// TestMain enters namespaces, so that the usual ports are free, and even a killed run leaves no mount behind.
func TestMain(m *testing.M) {
	const marker = "KALDA_DRILLS_UNSHARED"
	if os.Getenv(marker) != "" {
		os.Exit(m.Run())
	}
	unshare, err := exec.LookPath("unshare")
	if err == nil {
		wrapper := []string{unshare, "--mount", "--net", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}
		err = syscall.Exec(unshare, append(wrapper, os.Args...), append(os.Environ(), marker+"=1"))
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func TestDrills(t *testing.T) {
	*suite.Kalda = suite.New(t).Kalda // It is built once.
	results := make([]string, len(drills))
	slots := make(chan struct{}, parallelDrills)
	var running sync.WaitGroup
	for i, spec := range drills {
		wanted := spec.short || !testing.Short()
		if *suite.Only != "" {
			wanted = slices.Contains(strings.Split(*suite.Only, ","), spec.name)
		}
		if !wanted {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(spec.name, func(t *testing.T) {
				d := &drill{Env: suite.New(t)}
				spec.run(d)
				d.awaitHealthy()
				results[i] = fmt.Sprintf("%-29s %s\n", spec.name, d.result)
			})
		})
	}
	running.Wait()
	table := strings.Join(results, "")
	if table == "" {
		t.Error("no drill has passed")
	}
	t.Logf("seconds from each fault to its finding:\n%s", table)
}
