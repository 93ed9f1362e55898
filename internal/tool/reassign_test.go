package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/node"
)

// registerDeadBroker registers a broker that never sends a heartbeat, and so stays fenced.
func registerDeadBroker(t *testing.T, n *node.Node, id int32) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Addr("CONTROLLER").String()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	controller := client.SeedBrokers()[0]
	describe := kmsg.NewPtrDescribeClusterRequest()
	describe.EndpointType = 2 // controllers
	cluster, err := describe.RequestWith(t.Context(), controller)
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID = id, cluster.ClusterID, [16]byte{1}
	req.LogDirs = [][16]byte{{byte(id), 7}}
	for name, r := range meta.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: name, MinSupportedVersion: r.Min, MaxSupportedVersion: r.Max,
		})
	}
	if resp, err := req.RequestWith(t.Context(), controller); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("registration: %+v, %v", resp, err)
	}
}

func TestReassignAwayFromADeadBroker(t *testing.T) {
	n := startNode(t, "127.0.0.1:0")
	registerDeadBroker(t, n, 2)
	run := func(tool, args string) string {
		argv := []string{"kalda", tool, "--bootstrap-server", n.Addr("PLAINTEXT").String()}
		out, errs, _ := runKalda(t, "", append(argv, strings.Fields(args)...)...)
		return out + errs
	}
	await := func(tool, args, want string) {
		t.Helper()
		for range 600 {
			if strings.Contains(run(tool, args), want) {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
		t.Fatalf("%s %s printed %q, want %q", tool, args, run(tool, args), want)
	}
	reassign := func(args, json, want string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "plan.json")
		if err := os.WriteFile(file, []byte(json), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := run("kafka-reassign-partitions", args+" "+file); !strings.Contains(got, want) {
			t.Fatalf("%s printed %q, want %q", args, got, want)
		}
	}
	plan := func(replicas string) string {
		return `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[` + replicas + `]}]}`
	}
	const topic = "--describe --topic t"
	run("kafka-topics", "--create --topic t --replica-assignment 1:2")
	await("kafka-topics", topic, "Replicas: 1,2\t")

	reassign("--generate --broker-list 1 --topics-to-move-json-file", `{"version":1,"topics":[{"topic":"t"}]}`,
		"replication factor") // It gets as far as placing two replicas on one broker.
	reassign("--execute --throttle 1000 --reassignment-json-file", plan("1"), "Successfully started")
	await("kafka-topics", topic, "Replicas: 1\t")
	await("kafka-topics", topic, "throttled.replicas=0:1,0:2")

	// The dead broker's limit cannot be removed, which is an error. All others are removed.
	reassign("--cancel --reassignment-json-file", plan("2,1"), "Timed out waiting for a node assignment")
	await("kafka-topics", topic, "Configs: min.insync.replicas=1\n")
}
