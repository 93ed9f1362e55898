package daemon

import (
	"os/exec"
	"slices"
	"testing"
)

func TestProcessesAreFoundWithoutProc(t *testing.T) {
	outputs := map[string]string{
		"lsof": "p7\nfcwd\nn/src/kalda\nftxt\nn/usr/bin/lldb\nftxt\nn/opt/kalda\n" +
			"p8\nfcwd\nn/my work\nftxt\nn/opt/kalda\nftxt\nn/usr/lib/dyld\n",
		"ps": "bin/kafka-server-start.sh server.properties\n",
	}
	all, err := listWithTools(func(name string, _ ...string) (string, error) { return outputs[name], nil })
	words := []string{"bin/kafka-server-start.sh", "server.properties"}
	if err != nil || len(all) != 1 {
		t.Fatalf("listWithTools() = %+v, %v; want one process", all, err)
	}
	if p := all[0]; p.pid != 8 || p.cwd != "/my work" || !slices.Equal(p.words, words) {
		t.Errorf(`listWithTools() found %+v; want process 8 in "/my work" with the words %q`, p, words)
	}
	_, err = listWithTools(func(string, ...string) (string, error) { return "", exec.ErrNotFound })
	if err == nil {
		t.Error("a missing lsof looks like a machine without servers")
	}
}

func TestIsKaldaBinary_AllowsForAVersion(t *testing.T) {
	for path, want := range map[string]bool{
		"/opt/kalda": true, "/opt/kalda (deleted)": true, "/opt/kalda-0.6.0": true, "/opt/kalda_v1.0 (deleted)": true,
		"/opt/kalda-exporter": false, "/opt/kalda-": false, "/opt/kalda/java": false, "": false,
		"/opt/kalda-2fa": false, "/opt/kalda2": false,
	} {
		if got := isKaldaBinary(path); got != want {
			t.Errorf("isKaldaBinary(%q) = %t; want %t", path, got, want)
		}
	}
}

// A server in the background has the binary's own path as its first word, and not that of a link.
func TestServersAreFoundUnderAVersionedName(t *testing.T) {
	const binary = "/opt/kalda-0.6.0"
	if words := []string{binary, "zookeeper", "zoo.cfg"}; !isZooKeeperCommandLine(words) {
		t.Errorf("isZooKeeperCommandLine(%q) = false; want true", words)
	}
	for _, words := range [][]string{{binary}, {binary, "--override", "node.id=2"}, {binary, "server"}} {
		if _, isNode := asKafkaNode(process{words: words}); !isNode {
			t.Errorf("asKafkaNode(%q) = false; want true", words)
		}
	}
	if _, isNode := asKafkaNode(process{words: []string{binary, "consume", "server"}}); isNode {
		t.Error("asKafkaNode accepts a consumer")
	}
}
