//go:build processes && unix

package console

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/test/suite"
)

const (
	rulesFile = "../../packaging/prometheus/alerts.yml"
	testsFile = "../../packaging/prometheus/alerts_test.yml"
)

func scrape(t testing.TB, servers []server) (texts []string) {
	for _, s := range servers {
		text, err := get(s.url + "/metrics")
		suite.Must(t, err)
		texts = append(texts, text)
	}
	return texts
}

func findAll(t *testing.T, file, pattern string) (found []string) {
	text, err := os.ReadFile(file)
	suite.Must(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		t.Fatalf("%s has no %s", file, pattern)
	}
	return found
}

func TestAlerts_Rules(t *testing.T) {
	run(t, "promtool", "check", "rules", rulesFile)
	run(t, "promtool", "test", "rules", testsFile)
	tested := findAll(t, testsFile, `- alertname: (\w+)`)
	for _, alert := range findAll(t, rulesFile, `- alert: (\w+)`) {
		if !slices.Contains(tested, alert) {
			t.Errorf("%s has no test", alert)
		}
	}
}

func TestAlerts_SeriesExist(t *testing.T) {
	nodes := startKafka(t, 3, "offsets.topic.num.partitions=3")
	fillOrders(t, newClient(t, nodes[0]))
	ca := certtest.NewCA(t)
	withTLS := startKafka(t, 1, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.Issue("node", "127.0.0.1").Path,
		"ssl.truststore.type=PEM", "ssl.truststore.location="+ca.TrustStore().Path,
		"remote.log.storage.system.enable=true", "kalda.remote.storage.url=file://"+t.TempDir())
	servers := slices.Concat(nodes, withTLS, startZooKeeper(t, 3))
	// Without label lists, functions, ranges, operators and Prometheus' own "up", selectors remain.
	syntax := regexp.MustCompile(`(\w+ by|\bon) \(.*?\)|\w+\(|\[\w+\]|\b(and|or|unless)\b|\bup\b(\{.*?\})?`)
	expressions := syntax.ReplaceAllString(strings.Join(findAll(t, rulesFile, `(?s)expr:(.*?)\n +for:`), " "), " ")
	// A healthy cluster has no findings. A test of core/health checks their names.
	expressions = regexp.MustCompile(`\{finding=.*?\}`).ReplaceAllString(expressions, "")
	eventually(t, func() error {
		all := strings.Join(scrape(t, servers), "")
		for _, selector := range regexp.MustCompile(`[a-z]\w+(\{.*?\})?`).FindAllString(expressions, -1) {
			series := "\n" + strings.ReplaceAll(selector, " ", "")
			if !strings.Contains(all, series+" ") && !strings.Contains(all, series+"{") {
				return fmt.Errorf("no server exports %s", selector)
			}
		}
		return nil
	})
	for _, text := range scrape(t, servers) {
		const onlyStyle = 3 // The names are Apache's, and do not follow Prometheus' conventions.
		cmd := exec.Command("promtool", "check", "metrics")
		cmd.Stdin = strings.NewReader(text)
		if out, err := cmd.CombinedOutput(); err != nil && cmd.ProcessState.ExitCode() != onlyStyle {
			t.Errorf("%v: %s", err, out)
		}
	}
}
