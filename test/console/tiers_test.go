//go:build processes && unix

package console

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

func TestTiers_AreShownByTheConsoleTheMetricsAndTheTools(t *testing.T) {
	node := startKafka(t, 1, "remote.log.storage.system.enable=true",
		"kalda.remote.storage.url=file://"+t.TempDir(), "remote.log.manager.task.interval.ms=200",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "log.retention.check.interval.ms=200",
		"log.initial.task.delay.ms=0", "log.flush.start.offset.checkpoint.interval.ms=200")[0]
	client := newClient(t, node)
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1,
		map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("500")}, "old")
	suite.Must(t, err)
	for i := range 7 {
		suite.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "old", Value: fmt.Append(nil, "v", i)}).FirstErr())
	}
	expect := func(source func() string, patterns ...string) {
		t.Helper()
		eventually(t, func() error {
			text := source()
			for _, pattern := range patterns {
				if !regexp.MustCompile(pattern).MatchString(text) {
					return fmt.Errorf("no %s in:\n%s", pattern, text)
				}
			}
			return nil
		})
	}
	page := func(path string) func() string {
		return func() string { text, _ := get(node.url + path); return text }
	}
	tool := func(arguments string) func() string {
		return func() string {
			out, _ := exec.Command(node.Env.Kalda, strings.Fields(arguments)...).CombinedOutput()
			return string(out)
		}
	}
	expect(tool("log-dirs --describe --topic-list old --bootstrap-server "+node.addr),
		`"remoteSize":490,"remoteSegments":[1-7],"logStartOffset":0,"localLogStartOffset":7}`)
	expect(page("/topics/old"), `In remote storage</dt><dd>490 B`, `>7</td><td class="num">490 B`)
	expect(page("/topics/old/records?partition=0&offset=0"), `(?s)>v0<.*>v6<`)
	expect(page("/topics/old/records"), `(?s)>v6<.*>v0<`)
	expect(page("/metrics"), `remotelogsizebytes{topic="old"} 490\n`, `remotecopybytes_total 490\n`,
		`remotecopylagbytes{topic="old"} 0\n`, `remotefetchbytespersec{topic="old"} [1-9]`)
	expect(tool("doctor -v "+node.file), `tiers of old-0: offsets 0 to 6 are only in remote storage`)
}

func TestTiers_MissingMetadataTopicTriggersTheAlertsCondition(t *testing.T) {
	node := startKafka(t, 2, "remote.log.storage.system.enable=true", "kalda.remote.storage.url=file://"+t.TempDir())[0]
	client := newClient(t, node)
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 2, 1,
		map[string]*string{"remote.storage.enable": new("true"), "segment.ms": new("1")}, "old")
	suite.Must(t, err)
	eventually(t, func() error {
		records := []*kgo.Record{{Topic: "old"}, {Topic: "old", Partition: 1}}
		suite.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
		text, _ := get(node.url + "/metrics")
		if !regexp.MustCompile(`(?s)remotecopyerrors_total [1-9].*remotecopylagbytes [1-9]`).MatchString(text) {
			return errors.New("no copy errors, or no lag")
		}
		return nil
	})
}
