package tool

import (
	"strings"
	"testing"
)

func TestClusterRefusals(t *testing.T) {
	const b = " --bootstrap-server localhost:1"
	for line, want := range map[string]string{
		"kafka-cluster cluster-id":            "one of the arguments --bootstrap-server/-b --bootstrap-controller/-C",
		"kafka-groups" + b:                    "Command must include exactly one action: --list.",
		"kafka-groups --list":                 `Missing required argument "[bootstrap-server]"`,
		"kafka-metadata-quorum describe" + b:  "One of --status or --replication must be specified",
		"kafka-log-dirs --describe":           `Missing required argument "[bootstrap-server]"`,
		"kafka-broker-api-versions --foo":     "foo is not a recognized option",
		"kafka-features describe --node-id 1": "one of the arguments",
	} {
		_, errs, code := runKalda(t, "", append([]string{"kalda"}, strings.Fields(line)...)...)
		if code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: %d %q, want %q", line, code, errs, want)
		}
	}
}

// Controllers answer tools as brokers do. A static quorum refuses to change its voters.
func TestToolsAskControllers(t *testing.T) {
	n := startNode(t, "127.0.0.1:0")
	const dir = " -d AAAAAAAAAAAAAAAAAAAAAQ"
	for _, addr := range []string{
		" --bootstrap-server " + n.Addr("PLAINTEXT").String(), " --bootstrap-controller " + n.Addr("CONTROLLER").String(),
	} {
		for line, want := range map[string]string{
			"kafka-metadata-quorum" + addr + " describe --status": "LeaderId:               1\n",
			"kafka-cluster cluster-id" + addr:                     "Cluster ID: ",
			"kafka-metadata-quorum" + addr + " remove-controller -i 1" + dir: "org.apache.kafka.common.errors.UnsupportedVersionException: " +
				"The voters are static. Upgrade the feature kraft.version to 1 first.\n",
		} {
			out, errs, _ := runKalda(t, "", append([]string{"kalda"}, strings.Fields(line)...)...)
			if !strings.Contains(out+errs, want) {
				t.Errorf("%s printed %q and %q; want %q in them", line, out, errs, want)
			}
		}
	}
}

func TestConfigs_RejectPartOfAQuotaName(t *testing.T) {
	configs := "configs --alter --user u --bootstrap-server " + startDefaultNode(t)
	expectOutput(t, configs+" --add-config rate=1", "", "Unexpected config names: rate.*exit 1")
	expectOutput(t, configs+" --delete-config rate", "", "Unexpected config names: rate.*exit 1")
}
